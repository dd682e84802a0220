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
import { folding } from './function-group.ts';
import type { FunctionGroup } from './function-group.ts';
import { must } from '../../../src/base/assert.ts';
import type { FormatContext } from '../../types/format-context.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { ScalarImpl } from '../function-types.ts';
import { xmlAttribute, xmlContent, xmlName } from './xml-values.ts';

/** Concatenates XML values. Their XML declarations are merged into one, which keeps only what they all agree on. */
function concatenated(...texts: readonly Datum[]): Datum {
  const parts = (texts.filter((text) => text !== null) as string[]).map((text) => {
    const { version, standalone, length = 0 } = xmlDeclarationOf(text) ?? {};
    return { version, standalone, content: text.slice(length) };
  });
  const [first] = parts;
  if (first === undefined) return null;
  const version = parts.every((part) => part.version === first.version) ? first.version : undefined;
  const says = parts.map(({ standalone }) => standalone);
  const standalone = says.includes(undefined) ? undefined : says.includes('no') ? 'no' : 'yes';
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
const OF_VALUES = { isStrict: false, variadicType: 'any', volatility: 'stable' } as const;

/**
 * Builds a function whose arguments alternate between names and values. It calls `write` for each value that is not
 * NULL.
 */
function namedValuesEntry(
  name: string,
  result: SqlType,
  write: (name: string, type: SqlType, value: Datum, ctx: FormatContext) => string,
): FunctionEntry {
  const implFor =
    (types: readonly SqlType[]): ScalarImpl =>
    (args, ctx) => {
      const parts = types.flatMap((type, i) => {
        const [of = null, value = null] = args.slice(i - 1, i + 1);
        if (i % 2 === 0 || of === null || value === null) return [];
        return write(xmlName(encodeText(must(types[i - 1]), of, ctx)), type, value, ctx);
      });
      return parts.length === 0 ? null : parts.join('');
    };
  return typedEntry(name, [], result, implFor, OF_VALUES);
}

function element(types: readonly SqlType[]): ScalarImpl {
  return ([given, attributes, ...values], ctx) => {
    if (given === null) return null;
    const name = xmlName(given as string);
    const content = values.flatMap((value, i) => {
      return value === null ? [] : xmlContent(must(types[i + 2]), value, ctx);
    });
    const start = `<${name}${(attributes ?? '') as string}`;
    return content.length === 0 ? `${start}/>` : `${start}>${content.join('')}</${name}>`;
  };
}

function serialized([xml, isDocument]: readonly Datum[]): Datum {
  if (isDocument === false || xmlProblemOf(xml as string, true) === undefined) return xml as string;
  throw new SqlError('2200L', 'not an XML document');
}

export const XML_GROUP: FunctionGroup = {
  functions: [
    entry('xmlparse', [TEXT, BOOL], XML, ([text, isDocument]) =>
      readXml(text as string, isDocument === true),
    ),
    entry('xmlserialize', [XML, BOOL], TEXT, serialized),
    typedEntry('xmlelement', [TEXT, TEXT], XML, element, { isStrict: false }),
    typedEntry('xmlelement', [TEXT, TEXT], XML, element, OF_VALUES),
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
      entry(`xml_is_well_formed${what}`, [TEXT], BOOL, ([text]) => {
        return xmlProblemOf(text as string, what === '_document') === undefined;
      }),
    ),
    entry('xmlcomment', [TEXT], XML, ([text]) => comment(text as string)),
    entry('xmlconcat', [], XML, (args) => concatenated(...args), {
      isStrict: false,
      variadicType: XML,
    }),
  ],
  aggregates: [{ name: 'xmlagg', types: [XML, XML], stepsFor: () => folding(concatenated) }],
};
