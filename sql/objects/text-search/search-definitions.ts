/**
 * Computes and validates the options of text search dictionaries and the mappings of text search configurations, for
 * CREATE and ALTER TEXT SEARCH.
 */
import type { Steps } from '../../../base/steps.ts';
import type { DictionaryDescriptor } from '../../catalog/types/search-objects.ts';
import {
  SqlError,
  notSupported,
  syntaxError,
  invalidParameterValue,
} from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Configuration, Dictionary } from '../../functions/search/configurations.ts';
import { hasStopWords } from '../../functions/search/stop-words.ts';
import { type TokenKind, KINDS_IN_ORDER } from '../../functions/search/tokens.ts';
import type { MappingChange, SearchOption } from '../../parser/ast/ast-search.ts';
import { SHIPPED_DICTIONARIES } from '../../types/search/shipped.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import {
  mayBeBuiltIn,
  requireConfiguration,
  requireDictionary,
  undefinedSearchObject,
} from '../../ddl/names/search-lookup.ts';

type Definition = Pick<DictionaryDescriptor, 'template' | 'options'>;

const TEMPLATES = {
  simple: { shown: 'simple dictionary', options: ['stopwords', 'accept'] },
  snowball: { shown: 'Snowball', options: ['language', 'stopwords'] },
  unaccent: { shown: 'Unaccent', options: ['rules'] },
};
const WITH_FILES = ['ispell', 'synonym', 'thesaurus'];
const NO_FILES = 'Dictionary files cannot be loaded.';

export function* newDictionary(
  editor: SchemaEditor,
  options: readonly SearchOption[],
): Steps<Definition> {
  const named = options.findLast(({ name }) => name === 'template')?.value;
  if (named === undefined) {
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, 'text search template is required');
  }
  const template = named.name as Dictionary['template'];
  if (WITH_FILES.includes(template)) {
    throw notSupported(`text search template "${template}" is not supported`, NO_FILES);
  }
  if (!Object.hasOwn(TEMPLATES, template) || !(yield* mayBeBuiltIn(editor, named))) {
    throw undefinedSearchObject('text search template', named);
  }
  const others = options.filter(({ name }) => name !== 'template');
  return withOptions({ template, options: {} }, others);
}

/** Applies option changes to a dictionary definition and validates the result. An option without a value is removed. */
export function withOptions(before: Definition, changes: readonly SearchOption[]): Definition {
  const { template } = before;
  const { shown, options: known } = TEMPLATES[template];
  const after = new Map(Object.entries(before.options));
  for (const { name, value } of changes) {
    after.delete(name);
    if (value === undefined) continue;
    if (!known.includes(name))
      throw invalidParameterValue(`unrecognized ${shown} parameter: "${name}"`);
    after.set(name, value.name);
  }
  const options = Object.fromEntries(after);
  const { language, stopwords, accept = 'true', rules } = options;
  if (template === 'snowball' && language === undefined)
    throw invalidParameterValue('missing Language parameter');
  if (template === 'unaccent' && rules === undefined)
    throw invalidParameterValue('missing Rules parameter');
  if (!/^(true|false|on|off|0|1)$/i.test(accept))
    throw syntaxError('accept requires a Boolean value');
  if (
    language !== undefined &&
    !/^porter$/i.test(language) &&
    !SHIPPED_DICTIONARIES.has(`${language.toLowerCase()}_stem`)
  ) {
    const message = `no Snowball stemmer available for language "${language}" and encoding "UTF8"`;
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  }
  if (stopwords !== undefined && !hasStopWords(stopwords)) {
    throw notSupported(`stop words "${stopwords}" are not supported`, NO_FILES);
  }
  if (rules !== undefined && rules !== 'unaccent') {
    throw notSupported(`rules "${rules}" are not supported`, NO_FILES);
  }
  return { template, options };
}

export function* newMappings(
  editor: SchemaEditor,
  options: readonly SearchOption[],
): Steps<Configuration> {
  const other = options.find(({ name }) => name !== 'parser' && name !== 'copy');
  if (other !== undefined) {
    throw syntaxError(`text search configuration parameter "${other.name}" not recognized`);
  }
  const [parser, copy] = ['parser', 'copy'].map(
    (wanted) => options.findLast(({ name }) => name === wanted)?.value,
  );
  if (parser !== undefined && copy !== undefined) {
    throw syntaxError('cannot specify both PARSER and COPY options');
  }
  if (copy !== undefined) return yield* requireConfiguration(editor, copy);
  if (parser === undefined) {
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, 'text search parser is required');
  }
  if (parser.name === 'default' && (yield* mayBeBuiltIn(editor, parser))) return {};
  throw undefinedSearchObject('text search parser', parser);
}

export function* changedMappings(
  editor: SchemaEditor,
  before: Configuration,
  change: MappingChange,
): Steps<Configuration> {
  const kinds = change.tokens?.map(({ name }) => tokenKindNamed(name)) ?? KINDS_IN_ORDER;
  const replaced = change.replaced && (yield* requireDictionary(editor, change.replaced));
  const dictionaries: Dictionary[] = [];
  for (const name of change.dictionaries) dictionaries.push(yield* requireDictionary(editor, name));
  const after = new Map(Object.entries(before));
  for (const kind of new Set(kinds)) {
    const there = after.get(kind);
    if (replaced !== undefined) {
      if (there !== undefined)
        after.set(
          kind,
          there.flatMap((each) => (each.oid === replaced.oid ? dictionaries : each)),
        );
    } else if (change.kind === 'add mapping' && there !== undefined) {
      const message = 'duplicate key value violates unique constraint "pg_ts_config_map_index"';
      throw new SqlError(SQLSTATE.UNIQUE_VIOLATION, message);
    } else if (change.kind !== 'drop mapping') after.set(kind, dictionaries);
    else if (!after.delete(kind)) {
      const message = `mapping for token type "${kind}" does not exist`;
      if (!change.ifExists) throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
      editor.ports.notice('00000', `${message}, skipping`);
    }
  }
  return Object.fromEntries(after);
}

function tokenKindNamed(name: string): TokenKind {
  const kind = KINDS_IN_ORDER.find((each) => each === name);
  if (kind === undefined) throw invalidParameterValue(`token type "${name}" does not exist`);
  return kind;
}
