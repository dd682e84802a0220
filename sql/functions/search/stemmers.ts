/** Snowball stemmers. The libraries are large, so they are loaded only when the first word is stemmed. */
import { createRequire } from 'node:module';
import type * as Orama from '@orama/stemmers/greek';
import type * as Snowball from 'snowball-stemmers';
import { notSupported } from '../../errors/sql-error.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Maximum number of cached stems per language. */
const CACHED_STEMS_MAX = threshold('stemmers.CACHED_STEMS_MAX', 50_000, 1);
const CACHED_LENGTH_MAX = threshold('stemmers.CACHED_LENGTH_MAX', 40, 2);

type Stemmer = (word: string) => string;

const stemmers = new Map<string, Stemmer>();

/** Languages that `snowball-stemmers` lacks, mapped to their names in `@orama/stemmers`. */
const ORAMA_LANGUAGES = new Map([
  ['greek', 'greek'],
  ['hindi', 'indian'],
  ['indonesian', 'indonesian'],
  ['lithuanian', 'lithuanian'],
  ['nepali', 'nepali'],
  ['serbian', 'serbian'],
]);

function load(language: string): Stemmer {
  const require = createRequire(import.meta.url);
  const later = ORAMA_LANGUAGES.get(language);
  if (later !== undefined) return (require(`@orama/stemmers/${later}`) as typeof Orama).stemmer;
  const library = require('snowball-stemmers') as typeof Snowball;
  if (!library.algorithms().includes(language)) {
    const hint = 'Use the configuration "simple", which matches words without stemming.';
    throw notSupported(`stemming of language "${language}" is not supported`, hint);
  }
  const stemmer = library.newStemmer(language);
  // The library predates Snowball's rule that treats the Russian `ё` as `е`.
  return (word) => stemmer.stem(language === 'russian' ? word.replaceAll('ё', 'е') : word);
}

function memoized(stemmer: Stemmer): Stemmer {
  const kept = new Map<string, string>();
  return (word) => {
    const known = kept.get(word);
    if (known !== undefined) return known;
    // Copy the word, because V8 may represent a substring as a slice that keeps the whole document in memory.
    const own = Buffer.from(word).toString();
    const stem = stemmer(own) || own;
    if (kept.size >= CACHED_STEMS_MAX.value) kept.clear();
    if (own.length <= CACHED_LENGTH_MAX.value) kept.set(own, stem);
    return stem;
  };
}

/** Returns the stem of a word, which must be lowercase. */
export function stemOf(language: string, word: string): string {
  let stem = stemmers.get(language);
  if (stem === undefined) stemmers.set(language, (stem = memoized(load(language))));
  return stem(word);
}
