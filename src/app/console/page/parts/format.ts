/** Formats numbers for display, with about three significant digits and a unit. */

const THREE_DIGITS = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const WHOLE = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const LIST = new Intl.ListFormat('en-GB');

export function formatNumber(value: number): string {
  return (Math.abs(value) < 1000 ? THREE_DIGITS : WHOLE).format(value);
}

export function formatMs(ms: number): string {
  const size = Math.abs(ms);
  if (size < 999.5) return `${formatNumber(ms)} ms`;
  if (size < 120_000) return `${formatNumber(ms / 1000)} s`;
  if (size < 3_570_000) return `${formatNumber(ms / 60_000)} min`;
  return `${formatNumber(ms / 3_600_000)} h`;
}

export function formatBytes(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  return `${formatNumber(bytes / 1024 ** power)} ${units[power] ?? ''}`;
}

/** Formats a count with its noun, such as `1 lock` or `2 locks`. */
export function counted(count: number, thing: string): string {
  return `${WHOLE.format(count)} ${thing}${count === 1 ? '' : 's'}`;
}

/** Formats a list of nodes, such as `node 1` or `nodes 1, 2 and 3`. */
export function nodesInWords(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'node' : 'nodes'} ${LIST.format(ids.map(String))}`;
}
