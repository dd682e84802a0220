/** The tables of the generated applications, and the invariants of their data. */
import type { Table, Totals } from './history.ts';

export const TABLES: readonly Table[] = ['account', 'event', 'job', 'audit', 'board', 'card'];
export const ACCOUNTS = 120;
export const EVENTS = 60;
const BALANCE = 100;
const JOBS = 10;
export const MONEY = ACCOUNTS * BALANCE;

/** An account's team is the last digit of its id, so the rows of all teams are interleaved. `team` has no index. */
export function teamOf(...teams: readonly number[]): number[] {
  return Array.from({ length: ACCOUNTS }, (_, id) => id).filter((id) => teams.includes(id % 10));
}

export const SCHEMA: readonly string[] = [
  'CREATE TABLE account (id int PRIMARY KEY, team int, balance int NOT NULL, score int NOT NULL)',
  'CREATE TABLE event (id int PRIMARY KEY, n int)',
  'CREATE TABLE job (id serial PRIMARY KEY)',
  'CREATE TABLE audit (id serial PRIMARY KEY, n bigint)',
  'CREATE TABLE board (id serial PRIMARY KEY, code int UNIQUE)',
  'CREATE TABLE card (id serial PRIMARY KEY, board int REFERENCES board, rank int)',
  'CREATE INDEX ON card (board, rank)',
  'CREATE TABLE archive (batch int, id int, balance int, score int, PRIMARY KEY (batch, id))',
  `INSERT INTO account SELECT g, g % 10, ${BALANCE}, 0 FROM generate_series(0, ${ACCOUNTS - 1}) g`,
  `INSERT INTO event SELECT g, 0 FROM generate_series(1, ${EVENTS}) g`,
  `INSERT INTO job SELECT FROM generate_series(1, ${JOBS})`,
  `CREATE MATERIALIZED VIEW standing AS SELECT id, balance, score FROM account
     WHERE (SELECT pg_sleep(0.1)::text) = ''`,
  'CREATE UNIQUE INDEX ON standing (id)',
  `CREATE FUNCTION pay(payer int, payee int) RETURNS int LANGUAGE plpgsql AS $$
   DECLARE had int;
   BEGIN
     SELECT balance INTO had FROM account WHERE id = payer;
     UPDATE account SET balance = CASE id WHEN payer THEN had - 1 ELSE balance + 1 END WHERE id IN (payer, payee);
     RETURN had;
   END $$`,
  'ANALYZE',
];

/** Returns queries of one number each, with the results that follow from the acknowledged commits. */
export function invariantsOf(totals: Required<Totals>): (readonly [string, number])[] {
  return [
    ['SELECT sum(balance) FROM account', MONEY],
    ['SELECT sum(balance) FROM standing', MONEY],
    [
      `SELECT count(*) FROM (SELECT FROM archive GROUP BY batch HAVING sum(balance) <> ${MONEY}) t`,
      0,
    ],
    ['SELECT count(*) - count(DISTINCT (board, rank)) FROM card', 0],
    ['SELECT sum(score) FROM account', totals.score],
    ['SELECT count(*) FROM event', EVENTS + totals.events],
    ['SELECT count(*) FROM job', JOBS + totals.jobs],
    ['SELECT count(*) FROM audit', totals.audits],
  ];
}
