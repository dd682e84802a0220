/** Finds the word that a mistyped one was probably meant to be. */

const SUGGESTIONS_MAX = 3;

/** Returns the Levenshtein distance between two strings. */
export function editDistance(from: string, to: string): number {
  const a = Array.from(from);
  const b = Array.from(to);
  let row = Array.from({ length: b.length + 1 }, (_, j) => j);
  a.forEach((left, i) => {
    const next = [i + 1];
    b.forEach((right, j) => {
      const replaced = (row[j] ?? 0) + (left === right ? 0 : 1);
      next.push(Math.min(replaced, (row[j + 1] ?? 0) + 1, (next[j] ?? 0) + 1));
    });
    row = next;
  });
  return row[b.length] ?? 0;
}

/**
 * Returns ` (did you mean X?)` for the closest candidates, or an empty string if none is close. Case and leading dashes
 * are ignored.
 */
export function didYouMean(word: string, candidates: Iterable<string>): string {
  const bare = (text: string): string => text.replace(/^-+/, '').toLowerCase();
  const close = [...new Set(candidates)]
    .map((name) => ({ name, cost: typingCost(bare(word), bare(name)) }))
    .filter(({ cost }) => cost < Infinity);
  const least = Math.min(...close.map(({ cost }) => cost));
  const names = close.filter(({ cost }) => cost === least).map(({ name }) => name);
  return names.length === 0
    ? ''
    : ` (did you mean ${names.slice(0, SUGGESTIONS_MAX).join(' or ')}?)`;
}

/** Swapped letters count as one mistake. An abbreviation ranks between one mistake and two. */
function typingCost(typed: string, name: string): number {
  const sorted = (text: string): string => Array.from(text).sort().join('');
  const distance = editDistance(typed, name);
  if (distance === 2 && sorted(typed) === sorted(name)) return 1;
  if (distance <= 1 && typed.length > distance) return distance;
  if (typed.length >= 3 && name.length >= 3 && (name.startsWith(typed) || typed.startsWith(name))) {
    return 1.5;
  }
  return distance <= Math.min(3, Math.max(typed.length, name.length) / 3) ? distance : Infinity;
}
