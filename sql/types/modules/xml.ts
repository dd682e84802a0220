/** The `xml` type. A datum is the original text, which must be well-formed XML content. */
import { SqlError } from '../../errors/sql-error.ts';
import { moduleType } from './type-module.ts';
import type { ModuleCast, TypeModule } from './type-module.ts';
import { xmlDeclarationOf, xmlProblemOf } from './xml-syntax.ts';

export function readXml(text: string, isDocument: boolean): string {
  const detail = xmlProblemOf(text, isDocument);
  if (detail === undefined) return text;
  if (isDocument) throw new SqlError('2200M', 'invalid XML document', { detail });
  throw new SqlError('2200N', 'invalid XML content', { detail });
}

/** Returns an XML declaration, or '' if it would only state the defaults. */
export function declarationText(version = '1.0', standalone?: string): string {
  if (version === '1.0' && standalone === undefined) return '';
  const rest = standalone === undefined ? '' : ` standalone="${standalone}"`;
  return `<?xml version="${version}"${rest}?>`;
}

/**
 * Formats a value for output. The declaration omits the encoding, because the text is sent in the client's encoding.
 */
function print(text: string): string {
  const { version, standalone, length = 0 } = xmlDeclarationOf(text) ?? {};
  const declaration = declarationText(version, standalone);
  const content = text.slice(length);
  return declaration === '' ? content.replace(/^\n/, '') : declaration + content;
}

export const XML_TYPE: TypeModule<string> = {
  type: moduleType(142),
  arrayOid: 143,
  name: 'xml',
  category: 'U',
  representation: 'text',
  order: 'none',
  read: (text) => readXml(text, false),
  print,
  receive: (input) => readXml(input.text(), false),
  send: (text, writer, encode) => writer.raw(encode(print(text))),
  casts: ['text', 'varchar', 'bpchar'].flatMap((text): ModuleCast[] => [
    { from: 'xml', to: text, context: 'assignment' },
    {
      from: text,
      to: 'xml',
      context: 'explicit',
      convert: (datum) => readXml(datum as string, false),
    },
  ]),
};

export const XML = XML_TYPE.type;
