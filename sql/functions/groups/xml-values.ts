/** Maps SQL identifiers and values to XML text. */
import { SqlError } from '../../errors/sql-error.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { isXmlName } from '../../types/modules/xml-syntax.ts';
import { XML } from '../../types/modules/xml.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import { isoText } from '../json/json-encode.ts';
import { escaped } from '../../types/text/escaping.ts';

/** Converts an SQL identifier to an XML name. Characters that are not allowed there are escaped as `_xHHHH_`. */
export function xmlName(name: string): string {
  const chars = Array.from(name);
  const parts = chars.map((char, i) => {
    const isTaken = (char === '_' && chars[i + 1] === 'x') || (char === ':' && i === 0);
    if (!isTaken && isXmlName(i === 0 ? char : `a${char}`)) return char;
    return `_x${(char.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}_`;
  });
  return parts.join('');
}

const ESCAPES: Readonly<Record<string, string>> = { '&': 'amp', '<': 'lt', '>': 'gt', '"': 'quot' };

/** Formats a non-NULL value as the content of an XML element. */
export function xmlContent(type: SqlType, value: Datum, ctx: FormatContext): string {
  const { element } = type;
  if (element !== undefined) {
    const members = (value as ArrayValue).elements.filter((member) => member !== null);
    return members.map((one) => `<element>${xmlContent(element, one, ctx)}</element>`).join('');
  }
  const text = plainText(type, value, ctx);
  if (type.oid === XML.oid) return text;
  return escaped(text, /[&<>\r]/g, (char) => `&${ESCAPES[char] ?? '#x0d'};`);
}

export function xmlText(text: string): string {
  return escaped(text, /[&<>"\r]/g, (char) => `&${ESCAPES[char] ?? '#13'};`);
}

/** Formats a non-NULL value as the value of an XML attribute, without the surrounding quotes. */
export function xmlAttribute(type: SqlType, value: Datum, ctx: FormatContext): string {
  const text = (type.element === undefined ? plainText : xmlContent)(type, value, ctx);
  return escaped(text, /[&<>"\t\n\r\x80-\u{10ffff}]/gu, (char) => {
    const code = char.codePointAt(0) ?? 0;
    return `&${ESCAPES[char] ?? (code < 128 ? `#${code}` : `#x${code.toString(16).toUpperCase()}`)};`;
  });
}

function plainText(type: SqlType, value: Datum, ctx: FormatContext): string {
  if (type.name === 'bool') return String(value === true);
  if (type.name === 'bytea') return Buffer.from(value as Uint8Array).toString('base64');
  if (type.name !== 'date' && !type.name.startsWith('timestamp'))
    return encodeText(type, value, ctx);
  const text = encodeText(type, value, { ...ctx, dateStyle: 'ISO' });
  if (!text.endsWith('infinity')) return isoText(text);
  const what = type.name === 'date' ? 'date' : 'timestamp';
  const detail = `XML does not support infinite ${what} values.`;
  throw new SqlError('22008', `${what} out of range`, { detail });
}
