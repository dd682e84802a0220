/** The functions of `xml` that look into no element. */
import { SqlError } from '../../errors/sql-error.ts';
import type { Datum } from '../../types/datum.ts';
import { xmlDeclarationOf, xmlProblemOf } from '../../types/modules/xml-syntax.ts';
import { XML, declarationText } from '../../types/modules/xml.ts';
import { BOOL, TEXT } from '../../types/sql-type.ts';
import { entry } from '../function-entry.ts';
import { folding } from './family.ts';
import type { Family } from './family.ts';

/** With one declaration, of what all of theirs agree on. */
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

export const XML_FAMILY: Family = {
  functions: [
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
