/** Keys in a case-insensitive collation, and an index in the order of a language. */
import { read, write } from './theme.ts';
import type { Dice, Theme } from './theme.ts';

const name = (d: Dice): string => `'${d.pick('ann', 'Ann', 'ANN', 'bob', 'Bob', 'Éva', 'éva')}'`;

export const NAMES: Theme = {
  name: 'names',
  create: `CREATE COLLATION folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
    CREATE TABLE member (name text COLLATE folded PRIMARY KEY, nick text COLLATE "en-x-icu" UNIQUE);
    CREATE TABLE post (id int PRIMARY KEY, author text COLLATE folded REFERENCES member ON UPDATE CASCADE)`,
  reset: `DELETE FROM post; DELETE FROM member; INSERT INTO member VALUES ('Ann', 'Bob'), ('bob', NULL);
    INSERT INTO post VALUES (1, 'ANN')`,
  dump: ['SELECT * FROM member', 'SELECT * FROM post'],
  splits: ["member SPLIT AT VALUES ('B')"],
  moves: {
    'find a member': (d) => read(`SELECT * FROM member WHERE name = ${name(d)}`),
    'page by nick': (d) =>
      read(`SELECT nick FROM member WHERE nick > ${name(d)} ORDER BY nick LIMIT 1`),
    'count posts': (d) =>
      read(`SELECT count(*) FROM post WHERE author IN (${name(d)}, ${name(d)})`),
    'join posts': (d) =>
      read(`SELECT id FROM member JOIN post ON author = name WHERE name = ${name(d)}`),
    'add a member': (d) =>
      write(
        `INSERT INTO member VALUES (${name(d)}) ON CONFLICT (name) DO UPDATE SET nick = ${name(d)}`,
      ),
    'rename a member': (d) => write(`UPDATE member SET name = ${name(d)} WHERE name = ${name(d)}`),
    'remove a member': (d) => write(`DELETE FROM member WHERE name = ${name(d)}`),
    'add a post': (d) => write(`INSERT INTO post VALUES ({${d.fresh()}}, ${name(d)})`),
  },
  changingShare: 0.1,
  changes: { 'index the authors': () => 'CREATE INDEX ON post (author)' },
};
