/** Large objects: their contents, their existence, and the descriptors that a retry or a replay must restore. */
import type { Dice, Theme } from './theme.ts';
import { ESSENTIAL, read, write } from './theme.ts';

const oid = (d: Dice): number => d.int(1, 3);
const offset = (d: Dice): number => d.pick(0, 2047, 5000);
const ALL = 'SELECT md5(lo_get(oid)) FROM pg_largeobject_metadata ORDER BY 1';

export const LARGE_OBJECTS: Theme = {
  name: 'large-objects',
  create: 'CREATE TABLE document (id int PRIMARY KEY, body oid)',
  reset: `DELETE FROM document; SELECT lo_unlink(oid) FROM pg_largeobject_metadata;
    SELECT lo_from_bytea(1, 'a'), lo_create(2); INSERT INTO document VALUES (1, lo_create(0)), (2, lo_create(0))`,
  dump: [ALL, 'SELECT id, md5(lo_get(body)) FROM document'],
  splits: ['document SPLIT AT VALUES (2)'],
  moves: {
    'read an object': (d) => read(`SELECT md5(lo_get(${oid(d)}, ${offset(d)}, 9))`),
    'read all objects': () => read(ALL),
    'write an object': (d) => write(`SELECT lo_put(${oid(d)}, ${offset(d)}, '${d.fresh()}')`),
    'copy an object': (d) => write(`SELECT lo_put(${oid(d)}, 1, lo_get(${oid(d)}))`),
    'create or remove an object': (d) => write(`SELECT ${d.pick('lo_create', 'lo_unlink')}(3)`),
    'append through a descriptor': (d) => [
      write(`SELECT lo_lseek(lo_open(${d.int(1, 2)}, 131072), 0, 2) >= 0`, ESSENTIAL),
      write(`SELECT lowrite(0, '${d.fresh()}')`),
    ],
    'replace a document': (d) =>
      write(
        `UPDATE document SET body = lo_from_bytea(0, lo_get(body) || '${d.fresh()}') WHERE id = ${d.value(1, 2)}`,
      ),
  },
  changingShare: 0,
  changes: {},
};
