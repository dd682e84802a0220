/** The `uuid` type. A datum is its text form, in lower case with dashes. */
import { invalidTextRepresentation } from '../../errors/sql-error.ts';
import { UUID } from '../sql-type.ts';
import { formatUuid, normalizeUuid } from '../text/uuid.ts';
import type { TypeModule } from './type-module.ts';

export const UUID_TYPE: TypeModule<string> = {
  type: UUID,
  arrayOid: 2951,
  operatorClassOid: 10065,
  name: 'uuid',
  category: 'U',
  length: 16,
  alignment: 'c',
  representation: 'uuid',
  order: 'natural',
  read(text) {
    const uuid = normalizeUuid(text);
    if (uuid === undefined) throw invalidTextRepresentation('uuid', text);
    return uuid;
  },
  print: (uuid) => uuid,
  receive: (input) => formatUuid(input.bytes(16)),
  send: (uuid, writer) => writer.raw(Buffer.from(uuid.replaceAll('-', ''), 'hex')),
};
