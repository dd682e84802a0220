/**
 * Large objects: their contents, their existence, and the descriptors that a retry or a replay must restore. Other
 * players share the database, so the moves reach objects only through a table. Writes either commute or show what they
 * found, which keeps the search for a serial order short.
 */
import type { Dice, Theme } from './theme.ts';
import { ESSENTIAL, read, write } from './theme.ts';

const of = (d: Dice): string => `FROM document WHERE id = ${d.value(1, 2)}`;
const offset = (d: Dice): number => d.pick(0, 2047, 5000);

export const LARGE_OBJECTS: Theme = {
  name: 'large-objects',
  create: 'CREATE TABLE document (id int PRIMARY KEY, body oid)',
  reset: `SELECT lo_unlink(body) FROM document; DELETE FROM document;
    INSERT INTO document VALUES (1, lo_from_bytea(0, 'a')), (2, lo_create(0))`,
  dump: ['SELECT id, md5(lo_get(body)) FROM document'],
  splits: ['document SPLIT AT VALUES (2)'],
  moves: {
    'read an object': (d) => read(`SELECT md5(lo_get(body, ${offset(d)}, 9)) ${of(d)}`),
    'read the pages': (d) =>
      read(`SELECT sum(length(data)) FROM pg_largeobject WHERE loid = (SELECT body ${of(d)})`),
    'write an object': (d) =>
      write(`SELECT md5(lo_get(body)), lo_put(body, ${offset(d)}, '${d.fresh()}') ${of(d)}`),
    'copy an object': (d) =>
      write(`SELECT md5(lo_get(body)), lo_put(body, 1, (SELECT lo_get(body) ${of(d)})) ${of(d)}`),
    'append through a descriptor': (d) => [
      write(`SELECT lo_lseek(lo_open(body, 131072), 0, 2) >= 0 ${of(d)}`, ESSENTIAL),
      write("SELECT lowrite(0, 'x')"),
    ],
    'replace an object': (d) =>
      write(
        `UPDATE document SET body = lo_from_bytea(0, substr(lo_get(body), lo_unlink(body))) WHERE id = ${d.value(1, 2)}`,
      ),
  },
  changingShare: 0,
  changes: {},
};
