/** Types whose values Quorate never interprets: `void`, the pseudo-types, and some types of system columns. */
import { PG_NODE_TREE, VOID } from '../sql-type.ts';
import type { SqlType } from '../sql-type.ts';
import { STRING_FORMATS } from './type-module.ts';
import type { TypeModule } from './type-module.ts';

/** Pseudo-types, which appear only in function signatures and stand for polymorphic or internal types. */
const PSEUDO_TYPES: readonly (readonly [
  oid: number,
  name: string,
  length: number,
  array?: number,
])[] = [
  [32, 'pg_ddl_command', 8],
  [269, 'table_am_handler', 4],
  [325, 'index_am_handler', 4],
  [2249, 'record', -1, 2287],
  [2275, 'cstring', -2, 1263],
  [2276, 'any', 4],
  [2277, 'anyarray', -1],
  [2279, 'trigger', 4],
  [2280, 'language_handler', 4],
  [2281, 'internal', 8],
  [2283, 'anyelement', 4],
  [2776, 'anynonarray', 4],
  [3115, 'fdw_handler', 4],
  [3310, 'tsm_handler', 4],
  [3500, 'anyenum', 4],
  [3831, 'anyrange', -1],
  [3838, 'event_trigger', 4],
  [4537, 'anymultirange', -1],
  [4538, 'anycompatiblemultirange', -1],
  [5077, 'anycompatible', 4],
  [5078, 'anycompatiblearray', -1],
  [5079, 'anycompatiblenonarray', 4],
  [5080, 'anycompatiblerange', -1],
];

function opaque(oid: number): SqlType<string> {
  return { name: 'opaque', oid, modifier: -1 };
}

export const OPAQUE_TYPES: readonly TypeModule<string>[] = [
  {
    ...STRING_FORMATS,
    type: VOID,
    name: 'void',
    category: 'P',
    length: 4,
    representation: 'void',
    read: () => '',
    receive(input) {
      input.bytes();
      return '';
    },
    send: () => undefined,
  },
  { ...STRING_FORMATS, type: PG_NODE_TREE, name: 'pg_node_tree', category: 'Z' },
  { ...STRING_FORMATS, type: opaque(3361), name: 'pg_ndistinct', category: 'Z' },
  { ...STRING_FORMATS, type: opaque(3402), name: 'pg_dependencies', category: 'Z' },
  { ...STRING_FORMATS, type: opaque(5017), name: 'pg_mcv_list', category: 'Z' },
  ...PSEUDO_TYPES.map(([oid, name, length, arrayOid]): TypeModule<string> => {
    return { ...STRING_FORMATS, type: opaque(oid), arrayOid, name, category: 'P', length };
  }),
];
