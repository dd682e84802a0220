/**
 * Reads Quorate's slots with real consumers. Each one acknowledges part of what it has received, and must continue
 * from there at another node. replication.test.ts runs these tests.
 */
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import readline from 'node:readline';
import type { Pgoutput, Wal2Json } from 'pg-logical-replication';
import {
  LogicalReplicationService,
  PgoutputPlugin,
  TestDecodingPlugin,
  Wal2JsonPlugin,
} from 'pg-logical-replication';
import { expect, it } from 'vitest';
import { findProgram, runProgram } from '../../../bench/peers/programs.ts';
import { must } from '../../../base/assert.ts';
import { withDeadline } from '../../support/process-cluster.ts';
import type { PostgresVersion } from '../../support/real-postgres.ts';
import { wantsProgram } from '../../support/real-postgres.ts';
import type { Database, Servers } from './servers.ts';
import { SECURED } from './servers.ts';

/** Debian's Python, which sees Debian's packages. */
const PYTHON = '/usr/bin/python3';
const PGJDBC = '/usr/share/java/postgresql.jar';

interface Received {
  readonly ids: readonly number[];
  /** The last position that the consumer has acknowledged. */
  readonly lsn: string;
}

/** A consumer of the slot that has its database's name. Every transaction inserts one row. */
interface Consumer {
  create(port: number): Promise<unknown>;
  /** Receives `count` transactions, acknowledges the first `acknowledged` of them, and stays connected. */
  read(port: number, count: number, acknowledged: number): Promise<Received>;
  close(): Promise<unknown>;
  drop(port: number): Promise<unknown>;
}

/**
 * A consumer in another language. Each call is a line on its standard input, such as `read 5432 3 2`. It answers `read`
 * with a line that has the LSN and the ids, and the other calls with `done`.
 */
class Program implements Consumer {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string, undefined>;
  #errors = '';

  constructor(program: string, args: readonly string[]) {
    this.#child = spawn(program, args);
    this.#child.on('error', (error) => (this.#errors += error.message));
    this.#child.stdin.on('error', () => undefined);
    this.#child.stderr.on('data', (chunk: Buffer) => (this.#errors += chunk.toString()));
    this.#lines = readline.createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  create(port: number): Promise<unknown> {
    return this.#call(`create ${port}`);
  }

  async read(port: number, count: number, acknowledged: number): Promise<Received> {
    const [lsn = '', ...ids] = (await this.#call(`read ${port} ${count} ${acknowledged}`)).split(
      ' ',
    );
    return { lsn, ids: ids.map(Number) };
  }

  close(): Promise<unknown> {
    return this.#call('close');
  }

  drop(port: number): Promise<unknown> {
    return this.#call(`drop ${port}`);
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }

  async #call(line: string): Promise<string> {
    this.#child.stdin.write(`${line}\n`);
    const { value } = await withDeadline(line, this.#lines.next());
    if (value === undefined) throw new Error(`the consumer failed at "${line}": ${this.#errors}`);
    return value;
  }
}

interface NodePlugin {
  readonly name: string;
  readonly make: () => Parameters<LogicalReplicationService['subscribe']>[0];
  /** Returns the id that a message inserts, and whether the message ends its transaction. */
  readonly inspect: (message: never) => readonly [id: unknown, isLast: boolean];
}

const NODE_PLUGINS: readonly NodePlugin[] = [
  {
    name: 'pgoutput',
    make: () => new PgoutputPlugin({ protoVersion: 2, publicationNames: ['everything'] }),
    inspect: (message: Pgoutput.Message) => [
      message.tag === 'insert' ? message.new['id'] : undefined,
      message.tag === 'commit',
    ],
  },
  {
    name: 'wal2json',
    make: () => new Wal2JsonPlugin({ includeLsn: true, includeTimestamp: true }),
    inspect: ({ change }: Wal2Json.Output) => [change[0]?.columnvalues[0], true],
  },
  {
    name: 'test_decoding',
    make: () => new TestDecodingPlugin({ includeXids: true, skipEmptyXacts: true }),
    inspect: (message: { trx?: string; data?: { value: string }[] }) => [
      message.data?.[0]?.value,
      message.trx === 'COMMIT',
    ],
  },
];

/** The npm package pg-logical-replication. It acknowledges a message with the message's LSN plus one. */
class NodeConsumer implements Consumer {
  readonly #database: Database;
  readonly #plugin: NodePlugin;
  #service: LogicalReplicationService | undefined;

  constructor(database: Database, plugin: NodePlugin) {
    this.#database = database;
    this.#plugin = plugin;
  }

  create(): Promise<unknown> {
    const { name } = this.#database;
    return this.#database.query(
      `SELECT pg_create_logical_replication_slot('${name}', '${this.#plugin.name}')`,
    );
  }

  read(port: number, count: number, acknowledged: number): Promise<Received> {
    const service = new LogicalReplicationService(
      { connectionString: this.#database.url(undefined, port) },
      { acknowledge: { auto: false, timeoutSeconds: 0 } },
    );
    this.#service = service;
    const ids: number[] = [];
    let commits = 0;
    let lsn = '';
    const received = new Promise<Received>((resolve, reject) => {
      service.on('error', reject);
      service.on('data', (at: string, message: unknown) => {
        const [id, isLast] = this.#plugin.inspect(message as never);
        if (id !== undefined && commits < count) ids.push(Number(id));
        if (isLast && ids.length > commits) commits++;
        // As in the package's automatic mode, every message is acknowledged. That includes the row of the next
        // transaction, which must not confirm that transaction.
        if (commits <= acknowledged) {
          void service.acknowledge(at);
          if (isLast) lsn = at;
        }
        if (commits === count) resolve({ ids, lsn });
      });
      service.subscribe(this.#plugin.make(), this.#database.name).catch(reject);
    });
    return withDeadline(`${count} transactions`, received);
  }

  close(): Promise<unknown> {
    return must(this.#service).destroy();
  }

  drop(): Promise<unknown> {
    return this.#database.query(`SELECT pg_drop_replication_slot('${this.#database.name}')`);
  }
}

async function createSource(servers: Servers, name: string): Promise<Database> {
  const database = await servers.createDatabase('quorate', name);
  await database.query('CREATE TABLE events (id int PRIMARY KEY)');
  await database.query('CREATE PUBLICATION everything FOR ALL TABLES');
  return database;
}

async function insert(database: Database, ...ids: readonly number[]): Promise<void> {
  for (const id of ids) await database.query(`INSERT INTO events VALUES (${id})`);
}

function slotQuery({ name }: Database, expression: string): string {
  return `SELECT ${expression} FROM pg_replication_slots WHERE slot_name = '${name}'`;
}

async function expectToResume(database: Database, consumer: Consumer): Promise<void> {
  const [first = 0, second = first, third = first] = database.ports;
  const read = async (port: number, count: number, acknowledged: number) => {
    const { ids, lsn } = await consumer.read(port, count, acknowledged);
    await database.until(slotQuery(database, `active AND confirmed_flush_lsn >= '${lsn}'`));
    await consumer.close();
    await database.until(slotQuery(database, 'NOT active'));
    return ids;
  };
  await insert(database, 0);
  await consumer.create(first);
  await insert(database, 1, 2, 3, 4);
  expect(await read(second, 4, 2)).toEqual([1, 2, 3, 4]);

  const resumed = read(third, 3, 3);
  await Promise.race([resumed, database.until(slotQuery(database, 'active'))]);
  await insert(database, 5);
  expect(await resumed).toEqual([3, 4, 5]);

  await insert(database, 6);
  expect(await read(first, 1, 1)).toEqual([6]);
  await consumer.drop(second);
  expect(await database.value(slotQuery(database, 'count(*)'))).toBe('0');
}

function whyNoPsycopg2(): string | undefined {
  const { status } = spawnSync(PYTHON, ['-c', 'import psycopg2']);
  return status === 0 ? undefined : 'python3-psycopg2 is not installed';
}

function whyNoPgjdbc(): string | undefined {
  if (findProgram('javac') === undefined) return 'no JDK is installed';
  return fs.existsSync(PGJDBC) ? undefined : 'libpostgresql-jdbc-java is not installed';
}

export function testConsumers(shared: () => Servers, versions: readonly PostgresVersion[]): void {
  const beside = (file: string): string => path.join(import.meta.dirname, file);
  const programs = [
    ['psycopg2', whyNoPsycopg2(), PYTHON, [beside('psycopg2-consumer.py')]],
    [
      'pgjdbc',
      whyNoPgjdbc(),
      'java',
      ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', PGJDBC, beside('JdbcConsumer.java')],
    ],
  ] as const;
  for (const [name, whyMissing, program, args] of programs) {
    it.runIf(wantsProgram(`the test with ${name}`, whyMissing))(
      `${name} continues at another node`,
      async ({ onTestFinished }) => {
        const consumer = new Program(program, [...args, name]);
        onTestFinished(() => consumer.kill());
        await expectToResume(await createSource(shared(), name), consumer);
      },
    );
  }

  it.for(NODE_PLUGINS)(
    'pg-logical-replication with $name continues at another node',
    async (plugin) => {
      const database = await createSource(shared(), `node_${plugin.name}`);
      await expectToResume(database, new NodeConsumer(database, plugin));
    },
  );

  const plugins = [
    { plugin: 'test_decoding', id: /(?<=INSERT: id\[integer\]:)\d+/g },
    { plugin: 'wal2json', id: /(?<="columnvalues":\[)\d+/g },
  ];
  it.for(versions.flatMap((version) => plugins.map((each) => ({ version, ...each }))))(
    'pg_recvlogical $version with $plugin stops at --endpos, and continues at another node',
    async ({ version, plugin, id }) => {
      const database = await createSource(shared(), `recvlogical_${version}_${plugin}`);
      const [first = 0, second = first, third = first] = database.ports;
      const run = (port: number, ...args: string[]): Promise<string> => {
        const slot = ['-d', database.conninfo(SECURED, [port]), '--slot', database.name];
        const program = shared().postgres(version).program('pg_recvlogical');
        return withDeadline(args.join(' '), runProgram(program, [...slot, ...args]));
      };
      const position = async () => String(await database.value('SELECT pg_current_wal_lsn()'));
      const readUpTo = async (port: number, lsn: string) => {
        const output = await run(port, '--start', '--no-loop', '--endpos', lsn, '--file', '-');
        await database.until(slotQuery(database, 'NOT active'));
        return output.match(id)?.map(Number);
      };

      await run(first, '--create-slot', '--plugin', plugin);
      await run(second, '--create-slot', '--plugin', plugin, '--if-not-exists');
      await insert(database, 1, 2);
      const middle = await position();
      await insert(database, 3, 4);
      expect(await readUpTo(second, middle)).toEqual([1, 2]);
      expect(await readUpTo(third, await position())).toEqual([3, 4]);
      await run(first, '--drop-slot');
      await expect(readUpTo(second, middle)).rejects.toThrow('does not exist');
    },
  );
}
