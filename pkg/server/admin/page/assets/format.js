// Figures and times as text.

const grouped = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });

export function count(n) {
  return n === null || n === undefined ? '–' : grouped.format(n);
}

// short shortens large numbers for charts.
export function short(n) {
  for (const [unit, size] of [['G', 1e9], ['M', 1e6], ['k', 1e4]]) {
    if (Math.abs(n) >= size) return digits(n / (unit === 'k' ? 1e3 : size)) + ' ' + unit;
  }
  return digits(n);
}

// digits returns three significant digits, and all before the point.
export function digits(n) {
  if (Math.abs(n) >= 100) return grouped.format(n);
  return String(Number(n.toPrecision(3)));
}

export function bytes(n) {
  if (n === null || n === undefined) return '–';
  let unit = 'B';
  for (const next of ['KiB', 'MiB', 'GiB', 'TiB']) {
    if (Math.abs(n) < 1024) break;
    n /= 1024;
    unit = next;
  }
  return digits(n) + ' ' + unit;
}

// age returns a duration in seconds with its two largest units.
export function age(seconds) {
  if (seconds === null || seconds === undefined) return '–';
  const parts = [[Math.floor(seconds / 86400), 'd'], [Math.floor(seconds / 3600) % 24, 'h'], [Math.floor(seconds / 60) % 60, 'm'], [Math.floor(seconds) % 60, 's']];
  const first = parts.findIndex(([n]) => n > 0);
  if (first < 0) return '0s';
  return parts.slice(first, first + 2).filter(([n]) => n > 0).map(([n, unit]) => n + unit).join('');
}

let utc = false;

export function useUTC(on) { utc = on; }

export function usesUTC() { return utc; }

function parts(date) {
  const zone = utc ? 'UTC' : undefined;
  const all = new Intl.DateTimeFormat('en-GB', { timeZone: zone, year: 'numeric', month: '2-digit', day: '2-digit', hour: '2-digit', minute: '2-digit', second: '2-digit' }).formatToParts(date);
  return Object.fromEntries(all.map((p) => [p.type, p.value]));
}

export function clock(ms, seconds = true) {
  const p = parts(new Date(ms));
  return p.hour + ':' + p.minute + (seconds ? ':' + p.second : '');
}

export function time(ms) {
  const p = parts(new Date(ms));
  return `${p.year}-${p.month}-${p.day} ${p.hour}:${p.minute}:${p.second} ${zone(ms)}`;
}

function zone(ms) {
  const ahead = offset(ms);
  return ahead ? (ahead < 0 ? '-' : '+') + new Date(Math.abs(ahead)).toISOString().slice(11, 16) : 'UTC';
}

// offset returns the difference to UTC in ms, so that axes have marks at full hours.
export function offset(ms) {
  return utc ? 0 : -new Date(ms).getTimezoneOffset() * 60000;
}
