// Requests to the server. The credentials are gone when the page is closed.

let credentials = null;

export const signedIn = () => credentials?.user ?? '';

export function signOut() {
  if (credentials?.header.startsWith('token ')) sessionStorage.removeItem('key');
  credentials = null;
}

// A Failure is an answer that is an error, with what to do about it.
export class Failure extends Error {
  constructor(text, remedy, status) {
    super(text);
    this.remedy = remedy;
    this.status = status;
  }
}

// A Lost connection: there was no answer at all.
export class Lost extends Error {}

async function send(path, options, login = credentials) {
  const headers = { ...options.headers };
  if (login) headers.Authorization = login.header;
  let response;
  let answer;
  try {
    response = await fetch('/page/' + path, { ...options, headers, cache: 'no-store', signal: AbortSignal.timeout(30000) });
    answer = await response.text();
  } catch {
    throw new Lost('the server did not answer');
  }
  let parsed;
  try {
    parsed = JSON.parse(answer);
  } catch {
    throw new Failure(answer.trim() || `the server answered with status ${response.status}`, '', response.status);
  }
  if (!response.ok) throw new Failure(parsed.error, parsed.do, response.status);
  return parsed;
}

export function get(path, query = {}) {
  const q = new URLSearchParams(Object.entries(query).filter(([, v]) => v !== '' && v !== undefined && v !== false));
  return send(path + (q.size ? '?' + q : ''), {});
}

export function post(path, body) {
  return send(path, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
}

async function use(login) {
  await send('sign-in', { method: 'POST' }, login);
  credentials = login;
}

// signIn checks a user and a password, and keeps them if they are right. Without a user, it signs in as a guest.
export function signIn(user, password) {
  const utf8 = String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)); // headers have bytes
  return use(user ? { user, header: 'digest ' + utf8 } : { user: 'guest', header: 'ip' });
}

// signInWithKey signs in with the key in the address that zkctl web prints. The tab keeps the key for a reload. It is no
// cookie, because those are also sent to other ports.
export async function signInWithKey(key = sessionStorage.getItem('key')) {
  if (!key) return;
  await use({ user: 'operator', header: 'token ' + key });
  sessionStorage.setItem('key', key);
}
