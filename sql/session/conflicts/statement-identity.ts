/**
 * Identifies a statement by its words and by the values that select its rows, which a repeated block sends again
 * (TXN-43). Values that it stores are left out, because they may be new ids or follow from newer rows. So are times.
 */
import type { CachePool } from '../../../base/cache/cache-pool.ts';
import { SizedCache } from '../../../base/cache/sized-cache.ts';
import { crc32Text } from '../../../base/checksum.ts';
import { scan } from '../../parser/lexer/scanner.ts';
import * as T from '../../parser/lexer/tokens.ts';
import type { Datum } from '../../types/datum.ts';
import type { BoundParameters } from '../run/bound-parameters.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Only the start of a text counts, and only short values among the first parameters. */
const TEXT_MAX = threshold('statement-identity.TEXT_MAX', 8192, 16);
const VALUES_MAX = threshold('statement-identity.VALUES_MAX', 64, 1);
const VALUE_LENGTH_MAX = threshold('statement-identity.VALUE_LENGTH_MAX', 128, 1);
const ELEMENTS_MAX = threshold('statement-identity.ELEMENTS_MAX', 4, 1);
const KNOWN_TEXTS_MAX = threshold('statement-identity.KNOWN_TEXTS_MAX', 512, 1);
const SLOT_BYTES = 80;

const VALUE_TOKENS = new Set([T.IntegerLiteral, T.DecimalLiteral, T.StringLiteral, T.Parameter]);
/** These words vary with the values, or with their number. */
const VARYING_WORDS = new Set([',', '(', ')', '-', ';', 'null', 'true', 'false']);
const CALLING_WORDS = new Set(['select', 'call', 'execute', 'do']);
const TIME = /\d\d:\d\d:\d\d/;
const RANDOM_ID = /[\da-f]{8}-[\da-f]{4}|^[\w-]{16,}$/i;
const SMALL_INTEGER = /^\d{1,9}$/;
const YEAR_MS = 365 * 86_400_000;
/** Seconds to nanoseconds, in milliseconds. */
const CLOCK_UNITS = [1e3, 1, 1e-3, 1e-6];

export interface StatementIdentity {
  /** A checksum of the words and the small integers, which seldom differ between tries. */
  readonly rough: number;
  /** A checksum of the words and all selecting values. */
  readonly exact: number;
  /** False if statements with this identity may well use different rows. */
  readonly determinesRows: boolean;
}

interface Outline {
  readonly words: number;
  readonly hasWhere: boolean;
  readonly isCall: boolean;
  /** The constants and parameter indexes that follow the first WHERE, or all if there is none. */
  readonly slots: readonly (string | number)[];
}

export class StatementIdentities {
  readonly #outlines: SizedCache<Outline>;

  constructor(pool: CachePool) {
    this.#outlines = new SizedCache(KNOWN_TEXTS_MAX.value, pool);
  }

  of(text: string, parameters: readonly Datum[], nowMs: number): StatementIdentity {
    let outline = this.#outlines.get(text);
    if (outline === undefined) {
      outline = outlineOf(text.slice(0, TEXT_MAX.value));
      if (parameters.length > 0)
        this.#outlines.set(text, outline, 2 * text.length + SLOT_BYTES * outline.slots.length);
    }
    const { words, hasWhere, isCall, slots } = outline;
    const identity = { rough: words, exact: words, determinesRows: text.length <= TEXT_MAX.value };
    for (const slot of slots) {
      const value = typeof slot === 'string' ? slot : textOf(parameters[slot] ?? null);
      const selects = value !== undefined && (hasWhere || (isCall && !RANDOM_ID.test(value)));
      if (!selects || isTime(value, nowMs)) identity.determinesRows = false;
      else {
        identity.exact = crc32Text(`${value}\0`, identity.exact);
        if (SMALL_INTEGER.test(value)) identity.rough = crc32Text(`${value}\0`, identity.rough);
      }
    }
    return identity;
  }
}

/** Returns the parameters to keep until the transaction ends. Large ones and times become NULL. */
export function identifyingValues({ values, types }: BoundParameters): readonly Datum[] {
  let kept = values.length > VALUES_MAX.value ? values.slice(0, VALUES_MAX.value) : undefined;
  for (let i = 0; i < values.length && i < VALUES_MAX.value; i++) {
    const value = values[i] ?? null;
    if (value === null || typeof value === 'number') continue;
    if (typeof value === 'string' && value.length <= VALUE_LENGTH_MAX.value) continue;
    const isTimeType = types[i]?.name.startsWith('time') === true;
    if (isTimeType || typeof value === 'string') (kept ??= values.slice())[i] = null;
    else if (typeof value === 'object') (kept ??= values.slice())[i] = textOf(value) ?? null;
  }
  return kept ?? values;
}

function textOf(value: Datum): string | undefined {
  if (value === null) return undefined;
  if (typeof value !== 'object') return String(value).slice(0, VALUE_LENGTH_MAX.value);
  if (value instanceof Uint8Array)
    return value.length > VALUE_LENGTH_MAX.value
      ? undefined
      : Buffer.from(value).toString('latin1');
  if (!('elements' in value)) return undefined;
  return String(crc32Text(value.elements.slice(0, ELEMENTS_MAX.value).map(textOf).join()));
}

function isTime(value: string, nowMs: number): boolean {
  const number = Number(value);
  return TIME.test(value) || CLOCK_UNITS.some((ms) => Math.abs(number * ms - nowMs) < YEAR_MS);
}

function outlineOf(text: string): Outline {
  const words: string[] = [];
  let slots: (string | number)[] = [];
  let hasWhere = false;
  for (const { tokenType, image } of scan(text)) {
    if (VALUE_TOKENS.has(tokenType)) {
      slots.push(
        tokenType === T.Parameter ? Number(image.slice(1)) - 1 : image.replaceAll("'", ''),
      );
      continue;
    }
    const word = image.toLowerCase();
    if (word === 'where' && !hasWhere) [hasWhere, slots] = [true, []];
    if (tokenType !== T.Invalid && !VARYING_WORDS.has(word)) words.push(word);
  }
  const isCall = CALLING_WORDS.has(words[0] ?? '');
  return {
    words: crc32Text(words.join(' ')),
    hasWhere,
    isCall,
    slots: slots.slice(0, VALUES_MAX.value),
  };
}
