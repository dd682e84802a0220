/**
 * Text search configurations and dictionaries. A configuration maps each token type to a list of dictionaries, and a
 * dictionary normalizes a token to a lexeme.
 */
import { must } from '../../../base/assert.ts';
import { lowerCase } from '../../types/text/characters.ts';
import { SHIPPED_CONFIGURATIONS, SHIPPED_DICTIONARIES } from '../../types/search/shipped.ts';
import { WORD_BYTES_MAX } from '../../types/search/word-reader.ts';
import { stemOf } from './stemmers.ts';
import { hasStopWords, isStopWord } from './stop-words.ts';
import type { Token, TokenKind } from './tokens.ts';
import { KINDS_IN_ORDER, tokensOf } from './tokens.ts';
import { withoutAccents } from './unaccent.ts';

export interface Dictionary {
  readonly oid: number;
  readonly template: 'simple' | 'snowball' | 'unaccent';
  /** The dictionary's options as the user gave them, keyed by lowercase name. */
  readonly options: Readonly<Record<string, string>>;
}

export type Configuration = Readonly<Partial<Record<TokenKind, readonly Dictionary[]>>>;

function builtInDictionary(name: string, oid: number): Dictionary {
  if (name === 'simple') return { oid, template: 'simple', options: {} };
  if (name === 'unaccent') return { oid, template: name, options: { rules: name } };
  const language = name.replace('_stem', '');
  const isListed = hasStopWords(language) || language === 'nepali';
  const options = { language, ...(isListed && { stopwords: language }) };
  return { oid, template: 'snowball', options };
}

export const DICTIONARIES: ReadonlyMap<number, Dictionary> = new Map(
  Array.from(SHIPPED_DICTIONARIES, ([name, oid]) => [oid, builtInDictionary(name, oid)]),
);

const UNMAPPED: readonly TokenKind[] = ['blank', 'tag', 'protocol', 'entity'];
const OF_ASCII: readonly TokenKind[] = ['asciiword', 'asciihword', 'hword_asciipart'];
const OF_LETTERS: readonly TokenKind[] = ['word', 'hword', 'hword_part'];

function builtInConfiguration(language: string): Configuration {
  const nameFor = (kind: TokenKind): string => {
    if (language === 'simple' || ![...OF_ASCII, ...OF_LETTERS].includes(kind)) return 'simple';
    const isForeign = OF_ASCII.includes(kind) && (language === 'russian' || language === 'hindi');
    return `${isForeign ? 'english' : language}_stem`;
  };
  return Object.fromEntries(
    KINDS_IN_ORDER.filter((kind) => !UNMAPPED.includes(kind)).map((kind) => {
      return [kind, [must(DICTIONARIES.get(must(SHIPPED_DICTIONARIES.get(nameFor(kind)))))]];
    }),
  );
}

export const CONFIGURATIONS: ReadonlyMap<number, Configuration> = new Map(
  Array.from(SHIPPED_CONFIGURATIONS, ([name, oid]) => [oid, builtInConfiguration(name)]),
);

/** Longer tokens are not stemmed, because they cannot be words of a natural language. */
const STEMMED_BYTES_MAX = 1000;

function isLonger(text: string, bytes: number): boolean {
  return text.length * 3 > bytes && Buffer.byteLength(text) > bytes;
}

/**
 * Normalizes a token with one dictionary. Returns the empty string for a stop word, and undefined if the dictionary
 * does not recognize the token.
 */
export function lexize({ template, options }: Dictionary, token: string): string | undefined {
  if (template === 'unaccent') {
    const plain = withoutAccents(token);
    return plain === token ? undefined : plain;
  }
  const { stopwords, language, accept } = options;
  const word = lowerCase(token);
  if (stopwords !== undefined && isStopWord(stopwords, word)) return '';
  if (language === undefined) return /^(f|of|n|0)/i.test(accept ?? '') ? undefined : word;
  return isLonger(word, STEMMED_BYTES_MAX) ? word : stemOf(language.toLowerCase(), word);
}

/**
 * Returns the lexeme from the first dictionary that recognizes the token. `unaccent` is a filtering dictionary: it
 * passes its result on to the next one.
 */
export function lexemeOf(configuration: Configuration, { kind, text }: Token): string | undefined {
  if (isLonger(text, WORD_BYTES_MAX)) return undefined;
  let token = text;
  for (const dictionary of configuration[kind] ?? []) {
    const lexeme = lexize(dictionary, token);
    if (lexeme === undefined) continue;
    if (dictionary.template !== 'unaccent') return isLonger(lexeme, WORD_BYTES_MAX) ? '' : lexeme;
    token = lexeme;
  }
  return undefined;
}

/** Yields one lexeme per word position in the text, with an empty string for each stop word. */
export function* lexemesIn(configuration: Configuration, text: string): Iterable<string> {
  for (const token of tokensOf(text)) {
    const lexeme = token.kind === 'blank' ? undefined : lexemeOf(configuration, token);
    if (lexeme !== undefined) yield lexeme;
  }
}
