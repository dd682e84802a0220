/** A work queue: scans that lock or skip rows, producers that read nothing, and observers. */
import type { Statement } from '../script.ts';
import { SKIPPED } from '../skipped-rows.ts';
import type { Dice, Theme } from './theme.ts';
import { read, write } from './theme.ts';

const kind = (d: Dice): string => d.value(1, 2);
const ready = (of: string): string => `SELECT id FROM job WHERE state = 'ready' AND kind = ${of}`;

function insert(d: Dice, of: string): Statement {
  // Some new jobs sort before the old ones.
  const id = d.fresh() - d.pick(0, 100);
  return write(`INSERT INTO job VALUES ({${id}}, ${of}, 'ready', 0)`, {
    queue: { kind: 'insert', id },
  });
}

function enqueue(d: Dice): Statement {
  const id = d.int(92, 93);
  return write(`UPDATE job SET state = 'ready' WHERE id = {${id}}`, {
    queue: { kind: 'enqueue', id },
  });
}

function skipping(d: Dice, of: string): Statement {
  const limit = d.pick('', ` LIMIT ${d.value(1, 2)}`);
  const strength = d.pick('UPDATE', 'UPDATE', 'NO KEY UPDATE', 'SHARE', 'KEY SHARE');
  const isClaim = limit !== '' && strength.endsWith('UPDATE');
  return read(`${ready(of)} ${SKIPPED} ORDER BY id${limit} FOR ${strength} SKIP LOCKED`, {
    queue: { kind: isClaim ? 'claim' : 'skip' },
  });
}

const take = (d: Dice): Statement =>
  write(`UPDATE job SET state = 'busy', worker = {${d.fresh()}} WHERE id = {last}`, {
    queue: { kind: 'scan' },
  });

export const JOBS: Theme = {
  name: 'jobs',
  create: `CREATE TABLE job (id int PRIMARY KEY, kind int, state text, worker int);
    CREATE TABLE report (id int PRIMARY KEY, n int)`,
  reset: `DELETE FROM job; DELETE FROM report; INSERT INTO report VALUES (1, 0), (2, 0);
    INSERT INTO job VALUES (90, 1, 'ready', 0), (91, 1, 'ready', 0), (92, 2, 'idle', 0), (93, 2, 'idle', 0)`,
  dump: ['SELECT * FROM job', 'SELECT * FROM report'],
  splits: ['job SPLIT AT VALUES (91)', 'job SPLIT AT VALUES (100)', 'report SPLIT AT VALUES (0)'],
  moves: {
    'add a job': (d) => insert(d, kind(d)),
    'wake a job': enqueue,
    'claim in one statement': (d) =>
      write(
        `UPDATE job SET state = 'busy', worker = {${d.fresh()}} WHERE id = ` +
          `(${ready(kind(d))} ${SKIPPED} ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id`,
        { queue: { kind: 'claim' } },
      ),
    'skip, then take': (d) => [skipping(d, kind(d)), take(d)],
    'skip, then add': (d) => {
      const of = d.value(3, 4);
      return [skipping(d, of), insert(d, of)];
    },
    'skip, then wake': (d) => [skipping(d, '{2}'), enqueue(d)],
    'lock, then take': (d) => [
      read(
        `${ready(kind(d))} ORDER BY id${d.pick('', ' LIMIT 5')} FOR UPDATE${d.pick('', ' NOWAIT')}`,
        {
          queue: { kind: 'scan' },
        },
      ),
      d.chance(0.8) ? take(d) : insert(d, kind(d)),
    ],
    'lock, then report': (d) => [
      read(`${ready(kind(d))} FOR UPDATE`, { queue: { kind: 'scan' } }),
      write(`UPDATE report SET n = {last} WHERE id = ${kind(d)}`),
    ],
    'finish a job': (d) => {
      const id = d.int(90, 93);
      return write(`DELETE FROM job WHERE id = {${id}}`, { queue: { kind: 'lock', id } });
    },
    'observe the queue': (d) =>
      read(
        d.pick(
          'SELECT id, state FROM job',
          'SELECT count(*), (SELECT sum(n) FROM report) FROM job',
        ),
      ),
    'observe in steps': (d) => [
      read(ready(kind(d))),
      read(d.pick(`SELECT state FROM job WHERE id = ${d.value(90, 91)}`, 'SELECT * FROM report')),
    ],
    'observe a row': (d) =>
      read(`SELECT state FROM job WHERE id = ${d.pick('{90}', '{101}', '{1}')}`),
    'report the backlog': (d) =>
      write(
        `UPDATE report SET n = (SELECT count(*) FROM job WHERE state = 'ready') WHERE id = ${kind(d)}`,
      ),
  },
  changingShare: 0.05,
  changes: { 'index the queue': () => "CREATE INDEX ON job (kind, id) WHERE state = 'ready'" },
};

/** In this theme the clients ask for SERIALIZABLE, so their claims may miss only locked rows. */
export const STRICT_JOBS: Theme = {
  ...JOBS,
  name: 'strict-jobs',
  login: 'SET default_transaction_isolation = serializable',
};
