/**
 * Functions that build and validate `xml` values. The parser translates special syntax such as XMLELEMENT into calls of
 * these functions (see expressions/xml.ts in the grammar).
 */
import { SqlError } from '../../errors/sql-error.ts';
import type { Datum } from '../../types/datum.ts';
import { xmlDeclarationOf, xmlProblemOf } from '../../types/modules/xml-syntax.ts';
import { XML, declarationText, readXml } from '../../types/modules/xml.ts';
import { BOOL, TEXT } from '../../types/sql-type.ts';
import { entry, typedEntry } from '../function-entry.ts';
import type { FunctionGroup } from './function-group.ts';
import { must } from '../../../base/assert.ts';
import type { FormatContext } from '../../types/format-context.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { xmlAttribute, xmlContent, xmlName, xmlText } from './xml-values.ts';
import { variadic } from '../signature.ts';
import { aggregate, folding } from '../aggregates/aggregate-steps.ts';

/** Concatenates XML values. Their XML declarations are merged into one, which keeps only what they all agree on. */
function concatenated(...texts: readonly (string | null)[]): string | null {
  const parts = texts
    .filter((text) => text !== null)
    .map((text) => {
      const { version, standalone, length = 0 } = xmlDeclarationOf(text) ?? {};
      return { version, standalone, content: text.slice(length) };
    });
  const [first] = parts;
  if (first === undefined) return null;
  const version = parts.every((part) => part.version === first.version) ? first.version : undefined;
  const declared = parts.map(({ standalone }) => standalone);
  const standalone = declared.includes(undefined)
    ? undefined
    : declared.includes('no')
      ? 'no'
      : 'yes';
  return declarationText(version, standalone) + parts.map(({ content }) => content).join('');
}

function comment(text: string): string {
  if (text.includes('--') || text.endsWith('-')) throw new SqlError('2200S', 'invalid XML comment');
  return `<!--${text}-->`;
}

/**
 * Options for functions that take arguments of any type, including NULL. They are stable instead of immutable, because
 * timestamps are formatted in the session's time zone.
 */
const OF_VALUES = { isStrict: false, volatility: 'stable' } as const;

/**
 * Builds a function whose arguments alternate between names and values. It calls `write` for each value that is not
 * NULL.
 */
function namedValuesEntry(
  name: string,
  result: SqlType<string>,
  write: (name: string, type: SqlType, value: Datum, ctx: FormatContext) => string,
): FunctionEntry {
  const implFor =
    (types: readonly SqlType[]) =>
    (args: readonly Datum[], ctx: FormatContext): string | null => {
      const parts = types.flatMap((type, i) => {
        const [of = null, value = null] = args.slice(i - 1, i + 1);
        if (i % 2 === 0 || of === null || value === null) return [];
        return write(xmlName(encodeText(must(types[i - 1]), of, ctx)), type, value, ctx);
      });
      return parts.length === 0 ? null : parts.join('');
    };
  return typedEntry(name, [variadic('any')], result, implFor, OF_VALUES);
}

function element(types: readonly SqlType[]) {
  return (
    given: string | null,
    attributes: string | null,
    values: readonly Datum[],
    ctx: FormatContext,
  ): string | null => {
    if (given === null) return null;
    const name = xmlName(given);
    const content = values.flatMap((value, i) => {
      return value === null ? [] : xmlContent(must(types[i + 2]), value, ctx);
    });
    const start = `<${name}${attributes ?? ''}`;
    return content.length === 0 ? `${start}/>` : `${start}>${content.join('')}</${name}>`;
  };
}

function serialized(xml: string, isDocument: boolean): string {
  if (!isDocument || xmlProblemOf(xml, true) === undefined) return xml;
  throw new SqlError('2200L', 'not an XML document');
}

export const XML_GROUP: FunctionGroup = {
  functions: [
    entry('xmlparse', [TEXT, BOOL], XML, (text, isDocument) => readXml(text, isDocument)),
    entry('xmlserialize', [XML, BOOL], TEXT, serialized),
    entry(
      'xmlelement',
      [TEXT, TEXT],
      XML,
      (name, attributes, ctx) => element([])(name, attributes, [], ctx),
      { isStrict: false },
    ),
    typedEntry('xmlelement', [TEXT, TEXT, variadic('any')], XML, element, OF_VALUES),
    namedValuesEntry(
      'xmlattributes',
      TEXT,
      (name, ...value) => ` ${name}="${xmlAttribute(...value)}"`,
    ),
    namedValuesEntry(
      'xmlforest',
      XML,
      (name, ...value) => `<${name}>${xmlContent(...value)}</${name}>`,
    ),
    ...['', '_content', '_document'].map((what) =>
      entry(`xml_is_well_formed${what}`, [TEXT], BOOL, (text) => {
        return xmlProblemOf(text, what === '_document') === undefined;
      }),
    ),
    entry('xmltext', [TEXT], XML, xmlText),
    entry('xmlcomment', [TEXT], XML, (text) => comment(text)),
    entry('xmlconcat', [variadic(XML)], XML, (texts) => concatenated(...texts), {
      isStrict: false,
    }),
  ],
  aggregates: [aggregate('xmlagg', [XML], XML, folding<string>(concatenated))],
};
