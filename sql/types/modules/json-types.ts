/** The types `json`, `jsonb` and `jsonpath`. All three are sent as text, the last two after a version byte. */
import type { ByteWriter } from '../../../base/bytes.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { BinaryInput } from '../binary-input.ts';
import { parseJson } from '../json/json-document.ts';
import { normalizeJsonPath } from '../json/json-path-parser.ts';
import { JsonbNode } from '../json/jsonb-node.ts';
import { jsonbText } from '../json/jsonb-text.ts';
import { parseJsonb } from '../json/jsonb-writer.ts';
import { JSONB, JSONPATH, JSON_TYPE } from '../sql-type.ts';
import { STRING_FORMATS } from './type-module.ts';
import type { Encode, TypeModule } from './type-module.ts';

export const JSONB_VERSION = 1;

function checkedJson(text: string): string {
  parseJson(text, false);
  return text;
}

function receiveVersioned(name: string, input: BinaryInput): string {
  if (input.remaining === 0) throw new SqlError('08P01', 'no data left in message');
  const version = input.u8();
  if (version === JSONB_VERSION) return input.text();
  throw new SqlError('22P03', `unsupported ${name} version number ${version}`);
}

function sendVersioned(text: string, writer: ByteWriter, encode: Encode): void {
  writer.u8(JSONB_VERSION);
  writer.raw(encode(text));
}

const TEXT_JSON: TypeModule<string> = {
  ...STRING_FORMATS,
  type: JSON_TYPE,
  arrayOid: 199,
  name: 'json',
  category: 'U',
  order: 'none',
  read: checkedJson,
  receive: (input) => checkedJson(input.text()),
};

const BINARY_JSON: TypeModule<Uint8Array> = {
  type: JSONB,
  arrayOid: 3807,
  operatorClassOid: 10088,
  name: 'jsonb',
  category: 'U',
  representation: 'jsonb',
  order: 'natural',
  read: (text) => parseJsonb(text),
  print: (datum) => jsonbText(JsonbNode.of(datum)),
  receive: (input) => parseJsonb(receiveVersioned('jsonb', input)),
  send: (datum, writer, encode) => sendVersioned(jsonbText(JsonbNode.of(datum)), writer, encode),
};

const JSON_PATH: TypeModule<string> = {
  ...STRING_FORMATS,
  type: JSONPATH,
  arrayOid: 4073,
  name: 'jsonpath',
  category: 'U',
  order: 'none',
  read: (text) => normalizeJsonPath(text),
  receive: (input) => normalizeJsonPath(receiveVersioned('jsonpath', input)),
  send: sendVersioned,
};

export const JSON_TYPES = [TEXT_JSON, BINARY_JSON, JSON_PATH];
