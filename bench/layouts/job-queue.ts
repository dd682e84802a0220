/** A job queue whose workers make one call of a routine for each job, as queue libraries for PostgreSQL do. */
import type { Schema } from './schema.ts';
import { autocommit, found } from './schema.ts';

const JOBS_PER_QUEUE = 40;

const ADD_EVENT = `CREATE FUNCTION add_event(q int, job int, kind text) RETURNS void LANGUAGE plpgsql AS $$
  BEGIN
    INSERT INTO job_events (queue, job, kind) VALUES (q, job, kind);
    IF pg_try_advisory_xact_lock(q) THEN
      PERFORM pg_notify('job_events', q::text);
    END IF;
  END $$`;

/** A finished job goes to the end of its queue, so that a queue never runs out. */
const SWITCH_JOB = `CREATE FUNCTION switch_job(q int) RETURNS int LANGUAGE plpgsql AS $$
  DECLARE
    job int;
  BEGIN
    SELECT running INTO job FROM queues WHERE id = q;
    PERFORM FROM jobs WHERE queue = q AND id = job FOR UPDATE;
    UPDATE jobs SET is_waiting = true, place = place + ${JOBS_PER_QUEUE} WHERE queue = q AND id = job;
    PERFORM add_event(q, job, 'finished');
    SELECT id INTO STRICT job FROM jobs WHERE queue = q AND is_waiting
      ORDER BY place LIMIT 1 FOR UPDATE SKIP LOCKED;
    UPDATE jobs SET is_waiting = false WHERE queue = q AND id = job;
    UPDATE queues SET running = job WHERE id = q;
    PERFORM add_event(q, job, 'started');
    RETURN job;
  END $$`;

/** Each of the `rows` queues has one running job. Successive runs of a worker use the same queue. */
export function jobQueueOf(rows: number): Schema {
  const queues = new WeakMap<object, number>();
  return {
    name: 'queue',
    rows,
    setUp: [
      'CREATE TABLE queues (id int PRIMARY KEY, running int NOT NULL)',
      `CREATE TABLE jobs (queue int, id int, place int NOT NULL, is_waiting boolean NOT NULL,
        PRIMARY KEY (queue, id))`,
      'CREATE INDEX ON jobs (queue, place) WHERE is_waiting',
      'CREATE TABLE job_events (id bigserial PRIMARY KEY, queue int, job int, kind text)',
      `INSERT INTO queues SELECT q, 1 FROM generate_series(1, ${rows}) q`,
      `INSERT INTO jobs SELECT q, j, j, j > 1
        FROM generate_series(1, ${rows}) q, generate_series(1, ${JOBS_PER_QUEUE}) j`,
      'ANALYZE',
      ADD_EVENT,
      SWITCH_JOB,
    ],
    splits: { queues: `(0), (${rows / 2 + 1})`, jobs: `(0, 0), (${rows / 2 + 1}, 0)` },
    transactions: [
      autocommit('job', 'a routine that finishes a job and claims the next', (sql, draw) =>
        found(sql('SELECT switch_job($1)', queues.getOrInsert(sql, draw.row()))),
      ),
    ],
  };
}
