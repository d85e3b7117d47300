// Invited people and their rights, as the API has them.

import { request, requestJson, serverUrl } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type { AccessGrants, AccessScope, IssuedInvitation, Person, RequestedScope, TenantRight } from "../api/types";

export interface Invitation extends Omit<IssuedInvitation, "id"> {
  name: string;
}

const PEOPLE_API = `${OURO_API}/people`;

export async function loadPeople(tenant: string, signal: AbortSignal): Promise<Person[]> {
  const people = await getOuro("people", { signal });
  return people.filter((person) => person.admin || person.all_tenants || person.tenants.includes(tenant));
}

export async function loadGrants(signal: AbortSignal): Promise<AccessGrants> {
  return (await getOuro("whoami", { signal })).grants;
}

/** Returns the names of the tokens that a person has created, as far as the visitor manages them. */
export async function loadTokenNames(person: Person, signal: AbortSignal): Promise<string[]> {
  const tokens = await getOuro("tokens", { signal });
  return tokens.filter((token) => isNameOf(token.created_by, person)).map(({ name }) => name);
}

export async function invite(name: string, scope: RequestedScope, days?: number): Promise<Invitation> {
  const body = { name, ...scope, expires_in: days && `${days}d` };
  const { link, expires } = await requestJson<IssuedInvitation>(PEOPLE_API, { method: "POST", body });
  return { name, expires, link: new URL(link, serverUrl("")).href };
}

export async function remove({ id }: Person): Promise<void> {
  await request(`${PEOPLE_API}/${id}`, { method: "DELETE" });
}

export function hasRight({ admin, all_tenants, tenants }: AccessGrants, tenant: string, right: TenantRight): boolean {
  const rights = new Set([...all_tenants, ...(Object.hasOwn(tenants, tenant) ? tenants[tenant] : [])]);
  return admin || rights.has(right) || (right === "edit" && rights.has("manage"));
}

/** `credential` is a name as the server writes it, such as `person Ada (3f9c0a1b2d4e5f60)`. */
export function isNameOf(credential: string | null, { id }: Person): boolean {
  return credential?.endsWith(`(${id})`) ?? false;
}

export function describeRights({ admin, all_tenants, tenants, rights }: AccessScope): string {
  if (admin) return "administrator";
  const reach = all_tenants ? " for all tenants" : tenants.length > 1 ? ` for ${tenants.join(", ")}` : "";
  return rights.join(", ") + reach;
}
