// What happened to the ensemble.
import { el, show, user } from './dom.js';
import { get, Failure } from './api.js';
import { time, age } from './format.js';

const tones = { 'no-leader': 'bad', condition: 'warn', 'slow-fsync': 'warn', 'sessions-expired': 'warn', 'clients-refused': 'warn', lost: 'warn', leader: 'good' };

export function events(main) {
  let all = [];
  const find = el('input', { type: 'search', class: 'grow', placeholder: 'Part of the text', 'aria-label': 'Find events', oninput: () => draw() });
  const list = el('ol', { class: 'events' });
  const note = el('p', { class: 'muted', role: 'status' }, 'Loading…');
  main.append(el('section', { 'aria-label': 'Events' }, el('div', { class: 'row' }, el('h2', {}, 'Events'), find),
    el('p', { class: 'muted' }, 'All that this server recorded, and the last start, election and purge of the others. zkctl events shows the whole records of all servers.'), note, list));

  function draw() {
    const text = find.value.toLowerCase();
    const chosen = all.filter((e) => [e.kind, e.text, e.cause, ...e.servers].join(' ').toLowerCase().includes(text));
    note.textContent = chosen.length === 0 ? 'No events.' : '';
    show(list, chosen.map((e) => el('li', { 'data-key': e.time + e.kind + e.servers[0] },
      el('time', { datetime: e.time, title: `${age((Date.now() - Date.parse(e.time)) / 1000)} ago` }, time(Date.parse(e.time))),
      el('span', { class: tones[e.kind] ?? 'muted' }, e.kind),
      el('p', {}, e.kind !== 'leader' && [user(e.servers.join(', ')), ': '], user(e.text), e.cause && [': ', user(e.cause)]))));
  }

  return {
    async refresh() {
      try {
        all = await get('events');
      } catch (e) {
        if (!(e instanceof Failure)) throw e;
        note.textContent = e.remedy ? `${e.message}: ${e.remedy}` : e.message;
        return;
      }
      draw();
    },
  };
}
