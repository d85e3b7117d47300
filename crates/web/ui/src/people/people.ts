// Invited people and their rights, as the API has them.

import { request, requestJson, serverUrl } from "../api/http";
import { OURO_API } from "../api/ouro";

export type Right = "read" | "write" | "edit" | "manage";

export interface Scope {
  tenants: string[];
  all_tenants: boolean;
  rights: Right[];
  admin: boolean;
}

/** A person, or an open invitation. Times are Unix seconds. */
export interface Person extends Scope {
  id: string;
  name: string;
  invited_by: string;
  joined: number | null;
  /** Of an invitation. */
  expires: number | null;
  last_used: number | null;
}

export interface Invitation {
  name: string;
  link: string;
  expires: number;
}

export interface Grants {
  admin: boolean;
  all_tenants: Right[];
  tenants: Record<string, Right[]>;
}

const PEOPLE_API = `${OURO_API}/people`;

export async function loadPeople(tenant: string, signal: AbortSignal): Promise<Person[]> {
  const people = await requestJson<Person[]>(PEOPLE_API, { signal });
  return people.filter((person) => person.admin || person.all_tenants || person.tenants.includes(tenant));
}

export async function loadGrants(signal: AbortSignal): Promise<Grants> {
  return (await requestJson<{ grants: Grants }>(`${OURO_API}/whoami`, { signal })).grants;
}

/** Returns the names of the tokens that a person has created, as far as the visitor manages them. */
export async function loadTokenNames(person: Person, signal: AbortSignal): Promise<string[]> {
  const tokens = await requestJson<{ name: string; created_by: string }[]>(`${OURO_API}/tokens`, { signal });
  return tokens.filter((token) => isNameOf(token.created_by, person)).map(({ name }) => name);
}

export async function invite(name: string, scope: Partial<Scope>, days?: number): Promise<Invitation> {
  const body = { name, ...scope, expires_in: days && `${days}d` };
  const { link, expires } = await requestJson<Invitation>(PEOPLE_API, { method: "POST", body });
  return { name, expires, link: new URL(link, serverUrl("")).href };
}

export async function remove({ id }: Person): Promise<void> {
  await request(`${PEOPLE_API}/${id}`, { method: "DELETE" });
}

export function hasRight({ admin, all_tenants, tenants }: Grants, tenant: string, right: Right): boolean {
  const rights = new Set([...all_tenants, ...(Object.hasOwn(tenants, tenant) ? tenants[tenant] : [])]);
  return admin || rights.has(right) || (right === "edit" && rights.has("manage"));
}

/** `credential` is a name as the server writes it, such as `person Ada (3f9c0a1b2d4e5f60)`. */
export function isNameOf(credential: string | null, { id }: Person): boolean {
  return credential?.endsWith(`(${id})`) ?? false;
}

export function describeRights({ admin, all_tenants, tenants, rights }: Scope): string {
  if (admin) return "administrator";
  const reach = all_tenants ? " for all tenants" : tenants.length > 1 ? ` for ${tenants.join(", ")}` : "";
  return rights.join(", ") + reach;
}
