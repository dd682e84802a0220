/** The OID alias types, such as `regclass`, which are read and printed as object names. */
import { NamedOid } from '../datum.ts';
import { shippedName, shippedOid } from '../search/shipped.ts';
import {
  REGCLASS,
  REGCOLLATION,
  REGCONFIG,
  REGDICTIONARY,
  REGNAMESPACE,
  REGOPER,
  REGOPERATOR,
  REGPROC,
  REGPROCEDURE,
  REGROLE,
  REGTYPE,
} from '../sql-type.ts';
import type { SqlType } from '../sql-type.ts';
import type { TypeModule } from './type-module.ts';

function alias(
  type: SqlType<number>,
  name: string,
  arrayOid: number,
): TypeModule<number | NamedOid> {
  return {
    type,
    arrayOid,
    name,
    category: 'N',
    length: 4,
    representation: 'reg',
    order: 'natural',
    dependsOnSession: 'both',
    read(text, { objectNames }) {
      if (/^\d{1,9}$/.test(text)) return Number(text);
      return shippedOid(type.oid, text) ?? objectNames.oidOf(type.oid, text);
    },
    print: (oid) =>
      oid instanceof NamedOid ? oid.name : (shippedName(type.oid, oid) ?? oid.toString()),
    receive: (input) => input.i32() >>> 0,
    send: (oid, writer) => writer.u32(oid.valueOf()),
  };
}

export const OID_ALIAS_TYPES = [
  alias(REGCLASS, 'regclass', 2210),
  alias(REGTYPE, 'regtype', 2211),
  alias(REGPROC, 'regproc', 1008),
  alias(REGPROCEDURE, 'regprocedure', 2207),
  alias(REGOPER, 'regoper', 2208),
  alias(REGOPERATOR, 'regoperator', 2209),
  alias(REGCOLLATION, 'regcollation', 4192),
  alias(REGCONFIG, 'regconfig', 3735),
  alias(REGDICTIONARY, 'regdictionary', 3770),
  alias(REGNAMESPACE, 'regnamespace', 4090),
  alias(REGROLE, 'regrole', 4097),
];
