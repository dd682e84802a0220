/** Registry of the kinds of keys that inverted indexes can store. */
import { ELEMENT_KEYS } from './element-keys.ts';
import { HSTORE_KEYS } from './hstore-keys.ts';
import { JSONB_KEYS, JSONB_PATH_KEYS } from './jsonb-keys.ts';
import type { KeyRules } from './key-query.ts';
import { LEXEME_KEYS, TRIGRAM_KEYS } from './text-keys.ts';

export type KeyKind = keyof typeof KEY_RULES;

const KEY_RULES = {
  elements: ELEMENT_KEYS,
  hstore: HSTORE_KEYS,
  jsonb: JSONB_KEYS,
  'jsonb paths': JSONB_PATH_KEYS,
  lexemes: LEXEME_KEYS,
  trigrams: TRIGRAM_KEYS,
} satisfies Record<string, KeyRules>;

export function keyRulesOf(keys: KeyKind | KeyRules): KeyRules {
  return typeof keys === 'string' ? KEY_RULES[keys] : keys;
}
