// The page at /auth. Names come from other people, so they are only ever inserted as text.

/** @typedef {{admin: boolean, all_tenants: string[], tenants: Record<string, string[]>}} Grants */
/**
 * @typedef {{id: string | null, name: string, admin: boolean, all_tenants: boolean, tenants: string[], rights: string[],
 *   application?: string, expires: number | null, last_used: number | null}} Token
 */
/** @typedef {Omit<Token, "id"> & {invited_by: string}} Invitation */

const TOKENS_PATH = "/api/v1/ouro/tokens";
const INVITATION_PREFIX = "invitation=";
const HOME_PAGE = "/ui/";
/** @type {Record<string, string>} */
const RIGHT_WORDS = { read: "read", write: "send", edit: "make dashboards and alerts from", manage: "manage" };

/** @param {string} id */
const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {Response} response */
async function checked(response) {
  if (!response.ok) throw new Error(await response.text());
  return response;
}

/** Secrets travel only in bodies, which no log keeps. @param {string} path @param {Record<string, string>} fields */
const postForm = (path, fields) => fetch(path, { method: "POST", body: new URLSearchParams(fields) });

/** @param {Error} error */
function showError(error) {
  element("error").textContent = error.message;
}

/** Returns a listener that runs an action once at a time, and shows its error. @param {() => Promise<void>} action */
function listener(action) {
  let isBusy = false;
  return (/** @type {Event} */ event) => {
    event.preventDefault();
    if (isBusy) return;
    isBusy = true;
    element("error").textContent = "";
    action().catch(showError).finally(() => (isBusy = false));
  };
}

/** `Ada` for `person Ada (3f9c0a1b2d4e5f60)`. A token keeps that word. @param {string} credential */
const shortName = (credential) => credential.replace(/^(person|session) /, "").replace(/ \([^()]*\)$/, "");

/** @param {(string | Node)[]} cells */
function tableRow(cells) {
  const row = document.createElement("tr");
  for (const cell of cells) row.insertCell().append(cell);
  return row;
}

/** @param {number | null} seconds */
function formatTime(seconds) {
  return seconds === null ? "never" : new Date(seconds * 1000).toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
}

/** @param {Token} token */
function tokenRow(token) {
  const tenants = token.tenants.join(", ") || "all tenants";
  const revoke = document.createElement("button");
  revoke.textContent = "Revoke";
  revoke.onclick = listener(async () => {
    const question = `Revoke ${token.name} (${tenants}), last used: ${formatTime(token.last_used)}?`;
    if (!confirm(`${question} Programs that use it will be refused.`)) return;
    await fetch(`${TOKENS_PATH}/${token.id}`, { method: "DELETE" }).then(checked);
    element("created").hidden = true;
    await showTokens();
  });
  return tableRow([
    token.name,
    tenants,
    token.admin ? "administrator" : token.application ? "Sentry DSN" : token.rights.join(", "),
    token.expires !== null && token.expires * 1000 <= Date.now() ? "expired" : formatTime(token.expires),
    ...(token.id ? [formatTime(token.last_used), token.id, revoke] : ["", "in the settings", ""]),
  ]);
}

async function showTokens() {
  const response = await fetch(TOKENS_PATH).then(checked);
  element("tokens").replaceChildren(...(await response.json()).map(tokenRow));
}

/** A name may have a `*`, but whoever types one most likely means a pattern. @param {string[]} tenants */
function checkNoPattern(tenants) {
  const managed = [...element("managed").children].map((option) => option.textContent);
  const pattern = tenants.find((tenant) => tenant.includes("*") && !managed.includes(tenant));
  if (!pattern) return;
  const choice = element("everywhere").hidden ? "" : ", or choose “all tenants”";
  throw new Error(`“${pattern}” would be the name of one tenant, not a pattern. Name each tenant${choice}.`);
}

async function createToken() {
  // If this one fails, the previous secret must not pass for it.
  element("created").hidden = true;
  const form = /** @type {HTMLFormElement} */ (element("create"));
  const fields = new FormData(form);
  const tenants = String(fields.get("tenants") ?? "").match(/[^\s,]+/g) ?? [];
  checkNoPattern(tenants);
  const scope = { tenants, all_tenants: fields.has("all_tenants"), rights: fields.getAll("rights") };
  const body = JSON.stringify({ ...Object.fromEntries(fields), ...scope });
  const response = await fetch(TOKENS_PATH, { method: "POST", body }).then(checked);
  element("secret").textContent = (await response.json()).token;
  element("created-name").textContent = String(fields.get("name"));
  element("created").hidden = false;
  // The next token needs a name of its own, so a double click makes only one.
  /** @type {HTMLInputElement} */ (form.elements.namedItem("name")).value = "";
  await showTokens();
}

/** @param {{name: string, grants: Grants}} caller */
async function showCaller({ name, grants }) {
  const everywhere = grants.admin ? ["administrator"] : grants.all_tenants;
  const rows = Object.entries({ "all tenants": everywhere, ...grants.tenants }).filter(([, rights]) => rights.length > 0);
  element("caller").textContent = shortName(name);
  element("caller").title = name;
  element("grants").replaceChildren(...rows.map(([tenant, rights]) => tableRow([tenant, rights.join(", ")])));
  element("signed-in").hidden = element("sign-out").hidden = false;

  const managed = Object.keys(grants.tenants).filter((tenant) => grants.tenants[tenant].includes("manage"));
  const managesAll = grants.admin || everywhere.includes("manage");
  if (managed.length === 0 && !managesAll) return;
  element("everywhere").hidden = !managesAll;
  element("managed").replaceChildren(...managed.map((tenant) => new Option(tenant)));
  if (managed.length === 1) element("tenants").setAttribute("value", managed[0]);
  element("manage").hidden = false;
  await showTokens();
}

/** @param {string} token @param {string} next */
async function signInWithToken(token, next) {
  const response = await postForm("/auth/token", { token, next }).then(checked);
  location.assign((await response.json()).next);
}

/** @param {string[]} methods @param {string} next */
function showSignIn(methods, next) {
  element("signed-out").hidden = false;
  for (const method of ["oidc", "github"]) {
    const link = /** @type {HTMLAnchorElement} */ (element(method));
    link.hidden = !methods.includes(method);
    link.search = `${new URLSearchParams({ next })}`;
  }
  const form = /** @type {HTMLFormElement} */ (element("with-token"));
  form.querySelector("button")?.classList.toggle("primary", methods.length === 0);
  form.onsubmit = listener(() => signInWithToken(String(new FormData(form).get("token")), next));
}

/** @param {Invitation} invitation */
function describeOffer({ admin, tenants, rights, invited_by }) {
  const list = new Intl.ListFormat("en-GB");
  const inviter = invited_by.match(/^(?:person|session) (.+) \(\w+\)$/)?.[1];
  const offer = admin
    ? "administer this server"
    : `${list.format(rights.map((right) => RIGHT_WORDS[right]))} the logs, metrics and traces of ${list.format(tenants) || "all tenants"}`;
  return `You are invited${inviter ? ` by ${inviter}` : ""} to ${offer}.`;
}

/** @param {Response} response @returns {Promise<any>} */
async function readInvitationAnswer(response) {
  if (response.status !== 401) return (await checked(response)).json();
  throw new Error("This invitation was already used, was withdrawn, or has expired. Sign in with your key, or ask for a new one.");
}

/** Only the button uses the invitation up: chat programs and mail scanners open links too. @param {string} token */
async function showInvitation(token) {
  /** @type {Invitation} */
  const invitation = await postForm("/auth/invitation", { token }).then(readInvitationAnswer);
  const caller = await fetch("/api/v1/ouro/whoami");
  if (caller.ok) element("replaces").textContent = `This browser is signed in as ${shortName((await caller.json()).name)}. Accepting replaces that.`;
  element("replaces").hidden = !caller.ok;
  element("welcome").textContent = `Welcome, ${invitation.name}`;
  element("offer").textContent = describeOffer(invitation);
  element("invitation").hidden = false;
  element("accept").onclick = listener(async () => {
    const response = await postForm("/auth/invitation/accept", { token });
    showKey(invitation.name, (await readInvitationAnswer(response)).key);
  });
}

/** @param {string} name @param {string} key */
function showKey(name, key) {
  history.replaceState(null, "", "/auth");
  element("invitation").hidden = true;
  element("joined").hidden = false;
  element("joined-title").focus();
  element("key").textContent = key;
  element("key-owner").setAttribute("value", name);
  element("key-field").setAttribute("value", key);
  const note = `Sign in at ${location.origin}/auth with this key:\n${key}\n`;
  element("download-key").setAttribute("href", `data:text/plain,${encodeURIComponent(note)}`);
  element("copy-key").onclick = () => {
    // Pages on plain HTTP have no `navigator.clipboard`.
    getSelection()?.selectAllChildren(element("key"));
    element("copy-key").textContent = document.execCommand("copy") ? "Copied" : "Not copied";
  };
  // Leaving by any other way would lose the only copy of the key.
  onbeforeunload = (event) => event.preventDefault();
  element("with-key").onsubmit = listener(() => {
    onbeforeunload = null;
    return signInWithToken(key, HOME_PAGE);
  });
}

async function start() {
  const methods = document.body.dataset.methods?.match(/\w+/g) ?? /** @type {string[]} */ ([]);
  element("open").hidden = !methods.includes("open");
  if (methods.includes("open")) return;
  const secret = location.hash.slice(1);
  const next = new URLSearchParams(location.search).get("next") || HOME_PAGE;
  if (secret.startsWith(INVITATION_PREFIX)) {
    const isShown = await showInvitation(secret.slice(INVITATION_PREFIX.length)).then(() => true, showError);
    if (isShown) return;
  } else if (secret) {
    history.replaceState(null, "", "/auth");
    await postForm("/auth/link", { token: secret }).then(checked).catch(showError);
  }
  history.replaceState(null, "", "/auth");

  const response = await fetch("/api/v1/ouro/whoami");
  if (response.ok) return showCaller(await response.json());
  showSignIn(methods, next);
  // An ended session gets this header with 401, and with 429 once it has been tried too often.
  if (!response.headers.has("WWW-Authenticate")) await checked(response);
}

element("create").onsubmit = listener(createToken);
element("all-tenants").onchange = () => element("tenants").toggleAttribute("disabled", element("all-tenants").matches(":checked"));
element("sign-out").onclick = listener(() => fetch("/auth/logout", { method: "POST" }).then(checked).then(() => location.reload()));
// A sign-in link that is pasted into this tab changes only the fragment.
addEventListener("hashchange", () => location.reload());
start().catch(showError);
