/** Removes accents like PostgreSQL 15's unaccent extension. */
import { lazy } from '../../../base/lazy.ts';
import { escaped } from '../../types/text/escaping.ts';
import RULES from './data/unaccent.json' with { type: 'json' };

const replacements = lazy(() => {
  const rules = Object.entries(RULES.data);
  return new Map(rules.flatMap(([plain, chars]) => Array.from(chars, (char) => [char, plain])));
});

export function withoutAccents(text: string): string {
  return escaped(text, /\P{ASCII}/gu, (char) => replacements().get(char) ?? char, Infinity);
}
