/**
 * Everyday statements on data that the standard benchmarks lack: large values, the remains of a busy queue, and random
 * keys. The last targets are the habits of job queues and migration tools. One client sends them to the first node.
 */
import type { Data } from '../runner.ts';
import { numbered } from '../workloads/support.ts';
import type { Group } from './benchmark-target.ts';
import { queryTargets } from './timed-queries.ts';

const LIMITS = { bar: 4, aim: 2 };
const MESSAGES = 1000;

function dataOf(name: string, statements: readonly string[]): Data {
  return {
    name,
    load: async (session) => {
      for (const statement of statements) await session.query(statement);
    },
  };
}

/** Returns an expression for a text that hardly compresses. */
function noise(seed: string, bytes: number): string {
  return `(select string_agg(md5(${seed} || ' ' || part), '') from generate_series(1, ${bytes / 32}) part)`;
}

const MAIL = dataOf('mail', [
  `create table messages (
     id int primary key, mailbox int not null, subject text not null, opened int not null default 0, source text)`,
  'create index on messages (mailbox)',
  `insert into messages select n, n % 20, 'Subject ' || n, 0, ${noise('n', 32_000)}
   from generate_series(1, ${MESSAGES}) n`,
  `insert into messages values (0, 0, 'Photos', 0, ${noise('0', 3_200_000)})`,
  'create table labels (id serial primary key, message int not null references messages)',
]);

const TASKS = dataOf('tasks', [
  'create table tasks (id serial primary key, priority int not null)',
  'create index on tasks (priority, id)',
  ...numbered(0, 100, (i) =>
    i % 2 === 0
      ? 'insert into tasks (priority) select n % 97 from generate_series(1, 2000) n'
      : 'delete from tasks where id % 500 <> 0',
  ),
  'create table gauges (id int primary key, reading int not null)',
  'create index on gauges (reading)',
  'insert into gauges select n, n from generate_series(1, 50) n',
  ...numbered(0, 1000, () => 'update gauges set reading = reading + 1'),
]);

const PAYMENTS = dataOf('payments', [
  'create table payments (id uuid primary key, serial_number int not null, payer int not null, cents int not null)',
  'create index on payments (serial_number)',
  'create index on payments (payer)',
  `insert into payments select md5(n::text)::uuid, n, n % 150, n % 9973 from generate_series(1, 150000) n`,
]);

const ENTRIES = dataOf('entries', [
  'create table entries (id bigserial primary key, token uuid not null unique default gen_random_uuid())',
  'create table drafts (id int primary key)',
]);

function targetsOn(data: Data, queries: Parameters<typeof queryTargets>[1]): Group {
  return queryTargets({ prefix: 'data-shapes', data, limits: LIMITS }, queries);
}

export const DATA_SHAPE_GROUP: Group = [
  ...targetsOn(MAIL, {
    'subjects: search the subjects of 32 kB messages': `select count(*) from messages where subject like '%42%'`,
    'mailbox: list a mailbox':
      'select id, subject from messages where mailbox = 7 order by subject limit 25',
    'sizes: sum the sizes of the messages': 'select sum(octet_length(source)) from messages',
    'message: read a message': 'select source from messages where id = 500',
    'counter: count an opening of a 3 MB message':
      'update messages set opened = opened + 1 where id = 0',
    'label: refer to that message': 'insert into labels (message) values (0)',
  }),
  ...targetsOn(TASKS, {
    'next-task: the first tasks among 100,000 deleted ones':
      'select id from tasks order by priority, id limit 5',
    'gauge: the lowest of rows with 1,000 versions':
      'select id from gauges order by reading limit 1',
  }),
  ...targetsOn(PAYMENTS, {
    'payer: 1,000 rows with random keys': 'select sum(cents) from payments where payer = 7',
    'latest: the latest 4,000 rows with random keys':
      'select sum(cents) from (select cents from payments order by serial_number desc limit 4000) p',
  }),
  ...targetsOn(ENTRIES, {
    'block: 100 inserts in a block': [
      'begin',
      ...numbered(0, 100, () => 'insert into entries default values returning id'),
      'commit',
    ],
    'lock: an advisory lock': 'select pg_advisory_xact_lock(1)',
    'notify: NOTIFY without a listener': 'notify entries',
    'column: add and drop a column': [
      'alter table drafts add note text',
      'alter table drafts drop note',
    ],
  }),
];
