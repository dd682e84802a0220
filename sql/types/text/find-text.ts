/** Substring search in linear time. */
import { threshold } from '../../../base/thresholds.ts';

/** V8 preprocesses only this much of a pattern. With a longer one, its search can take quadratic time. */
const NATIVE_LENGTH_MAX = threshold('find-text.NATIVE_LENGTH_MAX', 250, 1);

/** Like `text.indexOf(part, from)`. A long part is searched for with the Knuth-Morris-Pratt algorithm. */
export function findText(text: string, part: string, from = 0): number {
  if (part.length <= NATIVE_LENGTH_MAX.value) return text.indexOf(part, from);
  const start = text.indexOf(part.slice(0, NATIVE_LENGTH_MAX.value), from);
  if (start < 0 || start + part.length > text.length) return -1;
  // For each prefix of `part`, the length of the longest shorter prefix that is also its suffix.
  const borders = new Int32Array(part.length);
  const extended = (matched: number, code: number): number => {
    let length = matched;
    while (length > 0 && part.charCodeAt(length) !== code) length = borders[length - 1] ?? 0;
    return part.charCodeAt(length) === code ? length + 1 : 0;
  };
  for (let i = 1; i < part.length; i++)
    borders[i] = extended(borders[i - 1] ?? 0, part.charCodeAt(i));
  for (let at = start, matched = 0; at < text.length;) {
    matched = extended(matched, text.charCodeAt(at++));
    if (matched === part.length) return at - matched;
  }
  return -1;
}

/** Like `text.split(delimiter, countMax)`. */
export function splitText(text: string, delimiter: string, countMax: number): string[] {
  if (delimiter.length <= NATIVE_LENGTH_MAX.value) return text.split(delimiter, countMax);
  const parts: string[] = [];
  for (let from = 0, to = 0; to >= 0 && parts.length < countMax; from = to + delimiter.length) {
    to = findText(text, delimiter, from);
    parts.push(text.slice(from, to < 0 ? undefined : to));
  }
  return parts;
}

export function findBytes(bytes: Buffer, part: Buffer): number {
  if (part.length <= NATIVE_LENGTH_MAX.value) return bytes.indexOf(part);
  return findText(bytes.latin1Slice(), part.latin1Slice());
}
