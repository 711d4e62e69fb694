// The frame of the page: views, refreshes, the user, colors and time zone.
import { el, plain } from './dom.js';
import { get, signedIn, signIn, signInWithKey, signOut, Lost } from './api.js';
import { ask } from './dialog.js';
import { clock, useUTC, usesUTC } from './format.js';
import { overview } from './overview.js';
import { applications } from './applications.js';
import { clients } from './clients.js';
import { znodes } from './znodes.js';
import { events } from './events.js';
import { showEnsemble, showHealth, showSubject } from './title.js';

const pause = 5000; // ms between two refreshes
const hiddenPause = 60000; // for the title of a tab that is not visible
const views = { overview, applications, clients, znodes, events };
const byId = (id) => document.getElementById(id);
const main = byId('main');

let view; // has refresh, which gets a promise of the ensemble, and may have close
let name; // of the view
let timer;
let lostSince = 0;

// open shows the view that the address names, such as #znodes/app.
function open() {
  const hash = location.hash.slice(1);
  const wanted = hash.split('/', 1)[0];
  const next = views[wanted] ? wanted : 'overview';
  const rest = hash.slice(wanted.length);
  if (next === name && view.move) {
    view.move(rest);
    refresh();
    return;
  }
  view?.close?.();
  name = next;
  showSubject('');
  main.replaceChildren();
  view = views[next](main, rest, refresh);
  for (const a of document.querySelectorAll('nav a')) {
    if (a.hash.slice(1).split('/', 1)[0] === next) a.setAttribute('aria-current', 'page');
    else a.removeAttribute('aria-current');
  }
  window.scrollTo(0, 0);
  refresh();
}

// refresh loads the view again, and then every few seconds while the tab is visible.
async function refresh() {
  clearTimeout(timer);
  const current = view;
  const ensemble = get('ensemble');
  ensemble.then(showEnsemble, () => {}); // the view notices a lost connection
  try {
    await current.refresh(ensemble);
    if (current !== view) return;
    connected();
  } catch (e) {
    if (!(e instanceof Lost)) throw e;
    if (current !== view) return;
    lost();
  }
  clearTimeout(timer);
  if (!document.hidden) timer = setTimeout(refresh, lostSince ? 2000 : pause);
}

// refreshTitle keeps the title of a hidden tab true.
function refreshTitle() {
  if (document.hidden) get('ensemble').then(showEnsemble, lost);
}

function lost() {
  lostSince ||= Date.now();
  showHealth('connection lost');
  byId('lost').hidden = false;
  const text = `Connection to this server lost since ${clock(lostSince)}. The page shows what was known then.`;
  if (byId('lost').textContent !== text) byId('lost').textContent = text;
}

function connected() {
  lostSince = 0;
  byId('lost').hidden = true;
}

function stored(key) {
  try {
    return localStorage.getItem(key) ?? '';
  } catch {
    return ''; // the browser keeps nothing
  }
}

function store(key, value) {
  try {
    localStorage.setItem(key, value);
  } catch { /* it lasts until the page is closed */ }
}

const themes = { auto: 'the colors of your system', light: 'light colors', dark: 'dark colors' };
const themeNames = Object.keys(themes);
const nextTheme = (name) => themeNames[(themeNames.indexOf(name) + 1) % themeNames.length];

function theme(chosen) {
  document.documentElement.dataset.theme = chosen;
  byId('theme').textContent = `Colors: ${chosen}`;
  byId('theme').title = `The page has ${themes[chosen]}. Click for ${themes[nextTheme(chosen)]}.`;
}

function zone(utc) {
  useUTC(utc);
  byId('zone').textContent = `Time: ${utc ? 'UTC' : 'local'}`;
  byId('zone').title = utc ? 'Times are in UTC. Click for the time zone of your browser.' : 'Times are in the time zone of your browser. Click for UTC.';
}

function showUser() {
  byId('user').textContent = signedIn() ? `Sign out ${plain(signedIn())}` : 'Sign in';
}

async function toggleUser() {
  if (signedIn()) signOut();
  else {
    await ask({
      title: 'Sign in',
      content: [
        el('label', {}, 'User', el('input', { name: 'user', autocomplete: 'username' })),
        el('label', {}, 'Password', el('input', { name: 'password', type: 'password', autocomplete: 'current-password' })),
        el('p', { class: 'muted' }, 'A user of the JAAS file, or one of the scheme digest that an ACL names. Leave both empty to change open znodes as a guest. The page forgets the password when it is closed.'),
      ],
      button: 'Sign in',
      action: (form) => signIn(form.elements.user.value, form.elements.password.value),
    });
  }
  showUser();
  refresh();
}

// begin is open after a sign-in with the key of zkctl web, which leaves the address bar.
async function begin() {
  const key = /^#key=(\w+)$/.exec(location.hash)?.[1];
  if (key) history.replaceState(null, '', location.pathname);
  if (key || !view) {
    await signInWithKey(key).catch(() => {}); // with an old key, the page offers to sign in
    showUser();
  }
  open();
}

// The slash goes to the search field of the view, or to that of the znodes.
function keys(event) {
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.altKey || document.querySelector('dialog')) return;
  if (event.target.matches('input, textarea, select')) return;
  event.preventDefault();
  if (!main.querySelector('[type=search]')) {
    location.hash = '#znodes/';
    open();
  }
  main.querySelector('[type=search]').focus();
}

theme(themeNames.includes(stored('theme')) ? stored('theme') : 'auto');
zone(stored('zone') === 'UTC');
showUser();
byId('theme').onclick = () => {
  const next = nextTheme(document.documentElement.dataset.theme);
  theme(next);
  store('theme', next);
};
byId('zone').onclick = () => {
  const utc = !usesUTC();
  zone(utc);
  store('zone', utc ? 'UTC' : '');
  refresh();
};
byId('user').onclick = toggleUser;
byId('skip').onclick = () => main.focus();
addEventListener('hashchange', begin);
addEventListener('keydown', keys);
document.addEventListener('visibilitychange', () => (document.hidden ? clearTimeout(timer) : view && refresh()));
setInterval(refreshTitle, hiddenPause);
begin();
