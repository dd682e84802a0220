/** Parses flags whose values are comma-separated lists. */
import { QuorateError } from '../base/errors.ts';
import { didYouMean } from '../base/similar-words.ts';

export function numbersIn(flag: string, list: string, min: number, max: number): number[] {
  return list.split(',').map((text) => {
    const value = Number(text);
    if (Number.isInteger(value) && value >= min && value <= max) return value;
    throw new QuorateError('config', `${flag} takes numbers from ${min} to ${max}, not "${text}"`);
  });
}

/** Returns the parts that a comma-separated list names, in their own order. Without a list, returns all of them. */
export function chosen<Part extends { readonly name: string }>(
  flag: string,
  list: string | undefined,
  parts: readonly Part[],
): readonly Part[] {
  if (list === undefined) return parts;
  const wanted = list.split(',');
  const names = parts.map(({ name }) => name);
  const unknown = wanted.find((name) => !names.includes(name));
  if (unknown === undefined) return parts.filter(({ name }) => wanted.includes(name));
  throw new QuorateError(
    'config',
    `unknown name "${unknown}" in ${flag}${didYouMean(unknown, names)}; the names are ${names.join(', ')}`,
  );
}
