/** Converts text and JSON documents to tsvector values. */
import { SqlError } from '../../errors/sql-error.ts';
import type { JsonValue } from '../../types/json/json-document.ts';
import { PLACES_MAX, VectorBuilder, placeOf } from '../../types/search/tsvector.ts';
import type { Configuration } from './configurations.ts';
import { lexemesIn } from './configurations.ts';

/**
 * Builds one tsvector from several texts. `gap` positions are skipped after each text that has lexemes, so that a
 * phrase cannot match across texts.
 */
export function vectorOfTexts(
  configuration: Configuration,
  texts: Iterable<string>,
  gap = 0,
): Uint8Array {
  const builder = new VectorBuilder();
  const counts = new Map<string, number>();
  let position = 0;
  for (const text of texts) {
    let hasLexemes = false;
    for (const lexeme of lexemesIn(configuration, text)) {
      position++;
      if (lexeme === '') continue;
      hasLexemes = true;
      const count = (counts.get(lexeme) ?? 0) + 1;
      counts.set(lexeme, count);
      if (count < PLACES_MAX) builder.add(lexeme, [placeOf(position)]);
    }
    if (hasLexemes) position += gap;
  }
  return builder.finish();
}

const PARTS = ['string', 'numeric', 'boolean', 'key', 'all'];
const PARTS_BY_KIND = { string: 'string', number: 'numeric', true: 'boolean', false: 'boolean' };

/** Yields the texts to index in a JSON value. `parts` selects the kinds of content, using the names in `PARTS`. */
export function* textsOfJson(value: JsonValue, parts: readonly string[]): Iterable<string> {
  const isWanted = (part: string): boolean => parts.includes(part) || parts.includes('all');
  const { kind } = value;
  if (kind === 'array') {
    for (const element of value.elements()) yield* textsOfJson(element, parts);
  } else if (kind === 'object') {
    for (const [key, member] of value.entries()) {
      if (isWanted('key')) yield key;
      yield* textsOfJson(member, parts);
    }
  } else if (kind !== 'null' && isWanted(PARTS_BY_KIND[kind])) yield value.shown ?? '';
}

/** Parses the `filter` argument of `jsonb_to_tsvector`. */
export function partsOfFilter(filter: JsonValue): string[] {
  if (filter.kind === 'object') {
    throw new SqlError('22023', 'wrong flag type, only arrays and scalars are allowed');
  }
  const hint = 'Possible values are: "string", "numeric", "boolean", "key", and "all".';
  return Array.from(filter.kind === 'array' ? filter.elements() : [filter], ({ kind, shown }) => {
    if (kind !== 'string')
      throw new SqlError('22023', 'flag array element is not a string', { hint });
    const part = shown?.toLowerCase() ?? '';
    if (PARTS.includes(part)) return part;
    throw new SqlError('22023', `wrong flag in flag array: "${shown ?? ''}"`, { hint });
  });
}
