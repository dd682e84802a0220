/** The module that all enum types share. A datum is the rank of a label (see enumeration.ts). */
import { SqlError } from '../../errors/sql-error.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { labelOfRank, rankOfLabel } from '../enumeration.ts';
import { enumerationOf } from '../sql-type.ts';
import type { SqlType } from '../sql-type.ts';
import type { TypeModule } from './type-module.ts';

function decodeLabel(type: SqlType, text: string): string {
  const enumeration = enumerationOf(type);
  const rank = rankOfLabel(enumeration, text);
  if (rank !== undefined) return rank;
  const name = quoteIdentifier(enumeration.name);
  throw new SqlError('22P02', `invalid input value for enum ${name}: "${text}"`);
}

/** The names and OIDs of an enum type come from the catalog. Those given here belong to `anyenum`. */
export const ENUM_TYPE: TypeModule<string> = {
  type: { name: 'enum', oid: 3500, modifier: -1 },
  name: 'anyenum',
  category: 'E',
  length: 4,
  representation: 'enum',
  order: 'natural',
  dependsOnSession: 'both',
  read: (text, _ctx, type) => decodeLabel(type, text),
  print: (rank, _ctx, type) => labelOfRank(enumerationOf(type), rank),
  receive: (input, type) => decodeLabel(type, input.text()),
  send: (rank, writer, encode, type) => writer.raw(encode(labelOfRank(enumerationOf(type), rank))),
};
