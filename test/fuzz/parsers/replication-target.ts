/**
 * Fuzzes logical replication: the stream that a subscription reads, the replies that a slot reads, and the replication
 * commands. The samples are what a real slot and a real subscription's reader send to each other.
 */
import { serialize } from 'pg-protocol';
import type { TableDescriptor } from '../../../sql/catalog/descriptors.ts';
import { decodeDescriptor } from '../../../sql/catalog/store/descriptor-codec.ts';
import { FOLD_CONTEXT } from '../../../sql/compile/fold-context.ts';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import { readDescriptors } from '../../../sql/feed/database-feed.ts';
import { FIRST_DATABASE } from '../../../sql/functions/system/databases.ts';
import { ColumnMapping } from '../../../sql/replication/apply/column-mapping.ts';
import type { SourceChange } from '../../../sql/replication/apply/source-messages.ts';
import { SourceStream } from '../../../sql/replication/apply/source-stream.ts';
import type { WorkerStatus } from '../../../sql/replication/subscriptions/worker-api.ts';
import { PublisherSession } from '../../../src/app/client/publisher/publisher-session.ts';
import { must } from '../../../base/assert.ts';
import type { Dialer } from '../../../base/env/dialer.ts';
import type { Random } from '../../../base/env/env.ts';
import { nodeClock } from '../../../base/env/node/node-clock.ts';
import { nodeScheduler } from '../../../base/env/node/node-scheduler.ts';
import { PublisherError } from '../../../base/publishers.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { RawMessage } from '../../e2e/raw-client.ts';
import { RawClient } from '../../e2e/raw-client.ts';
import { mutateBytes, mutateText, pick } from './mutate.ts';
import type { Target } from './target.ts';
import { withServer } from './target.ts';
import { TABLE, checkAnswers } from './wire-targets.ts';

const STREAMS_PER_ROUND = 150;
const CONNECTIONS_PER_ROUND = 20;
const NO_LIMITS = { skipLsn: undefined, stopLsn: undefined };

const CHANGES = [
  'INSERT INTO t SELECT * FROM t',
  'UPDATE t SET i = 2; DELETE FROM t WHERE i IS NULL OR s = s',
  'TRUNCATE t',
];

const STARTUP = serialize.startup({
  user: 'quorate',
  database: 'quorate',
  replication: 'database',
});
const startCommand = (isBinary: boolean): string =>
  `START_REPLICATION SLOT s LOGICAL 0/0 (proto_version '1', publication_names '"p"', binary '${isBinary}')`;
const COMMANDS = [
  startCommand(true),
  `START_REPLICATION SLOT "j" LOGICAL 0/1A2B ("format-version" '2', "add-tables" 'public.t,*.u', "actions" 'insert')`,
  'START_REPLICATION SLOT s PHYSICAL 0/0 TIMELINE 1',
  'IDENTIFY_SYSTEM;',
  "CREATE_REPLICATION_SLOT a TEMPORARY LOGICAL pgoutput (SNAPSHOT 'export', TWO_PHASE false, FAILOVER 1)",
  'CREATE_REPLICATION_SLOT "b" LOGICAL test_decoding NOEXPORT_SNAPSHOT',
  'DROP_REPLICATION_SLOT b WAIT',
  'READ_REPLICATION_SLOT s',
];

function framed({ type, body }: RawMessage): Buffer {
  const head = Buffer.from(`${type}\0\0\0\0`, 'latin1');
  head.writeInt32BE(body.length + 4, 1);
  return Buffer.concat([head, body]);
}

/** Damages one message, usually inside an intact frame. Sometimes it also moves a message out of its order. */
function damaged(random: Random, messages: readonly RawMessage[]): Buffer {
  const target = random.int(0, messages.length - 1);
  const frames = messages.map((each, at) => {
    if (at !== target) return framed(each);
    if (random.next() < 0.1) return framed(pick(random, messages));
    if (random.next() < 0.2) return mutateBytes(random, framed(each));
    return framed({ ...each, body: mutateBytes(random, each.body) });
  });
  return Buffer.concat(frames);
}

/** Returns the messages of a slot from CopyBothResponse to the commit of the last change. */
async function recordStream(port: number, isBinary: boolean): Promise<RawMessage[]> {
  const client = await RawClient.open({ host: '127.0.0.1', sqlPort: port });
  client.send(STARTUP);
  await client.until('Z');
  client.send(serialize.query(startCommand(isBinary)));
  const messages: RawMessage[] = [];
  const isCommit = ({ body }: RawMessage): boolean =>
    body.length > 25 && body.toString('latin1', 25, 26) === 'C';
  while (messages.filter(isCommit).length < CHANGES.length) {
    messages.push(...(await client.until('d')));
    checkAnswers(messages);
  }
  client.send(serialize.copyDone(), serialize.end());
  await client.closed();
  return messages;
}

/** Reads a stream as a subscription does, until it ends or fails. Returns the number of changes and the replies. */
async function subscribe(
  bytes: Buffer,
  table: TableDescriptor,
): Promise<{ changes: number; replies: RawMessage[] }> {
  const result = { changes: 0, replies: [] as RawMessage[] };
  const dial: Dialer['dial'] = (_, handlers) => {
    const write = (sent: Uint8Array): void => {
      const message = {
        type: String.fromCharCode(sent[0] ?? 0),
        body: Buffer.from(sent.subarray(5)),
      };
      if (message.type === 'd') result.replies.push(message);
      else handlers.onData(bytes);
    };
    const end = (): void => handlers.onClose('the sample has ended');
    const timer = nodeScheduler.after(0, end);
    return {
      write,
      pause() {},
      resume() {},
      close: () => timer.cancel(),
      encrypt: () => Promise.resolve(undefined),
    };
  };
  const connect = (): Promise<never> => Promise.reject(new Error('a sample has one connection'));
  const ports = { dialer: { dial } as Dialer, scheduler: nodeScheduler, connect };
  const session = new PublisherSession(ports, { path: 'sample' }, new AbortController().signal);
  const decode = (change: SourceChange): void => {
    result.changes++;
    if (change.kind === 'truncate') return;
    const mapping = new ColumnMapping(change.relation, table);
    mapping.describe(change, FOLD_CONTEXT);
    for (const at of [change.identityAt, change.newAt])
      mapping.decode(change.message, at, FOLD_CONTEXT);
  };
  let source: SourceStream | undefined;
  try {
    const stream = await session.startReplication('');
    const run = { subscription: NO_LIMITS, status: {} as WorkerStatus };
    const env = { clock: nodeClock, scheduler: nodeScheduler };
    source = new SourceStream(stream, env, run, { appliedLsn: 0n, start: 0n });
    for (let batch = await source.next(); batch?.kind === 'complete'; batch = await source.next()) {
      batch.transactions.flatMap(({ changes }) => changes).forEach(decode);
      source.acknowledge(batch.position);
    }
  } catch (error) {
    const isProper =
      error instanceof SqlError
        ? !error.sqlState.startsWith('XX')
        : error instanceof PublisherError;
    if (!isProper) throw error;
  } finally {
    source?.close();
    session.abort();
  }
  return result;
}

export const replication: Target = (random, attempt) =>
  withServer(async ({ owner, server: { kv, port } }) => {
    await owner.query(
      `${TABLE}; ALTER TABLE t REPLICA IDENTITY FULL; CREATE PUBLICATION p FOR TABLE t`,
    );
    for (const [name, plugin] of Object.entries({ s: 'pgoutput', j: 'wal2json' }))
      await owner.query(`SELECT pg_create_logical_replication_slot('${name}', '${plugin}')`);
    for (const change of CHANGES) await owner.query(change);
    const { signal } = new AbortController();
    const { rows } = await readDescriptors(kv, { database: FIRST_DATABASE, signal }, TS_MAX);
    const descriptors = rows.map(({ value }) => decodeDescriptor(value));
    const table = must(
      descriptors.find((each) => each.kind === 'table' && each.name === 't'),
    ) as TableDescriptor;

    const stream = await recordStream(port, random.next() < 0.5);
    const { changes, replies } = await subscribe(Buffer.concat(stream.map(framed)), table);
    if (changes < CHANGES.length || replies.length === 0)
      throw new Error('the intact stream was not read');
    for (let i = 0; i < STREAMS_PER_ROUND; i++) {
      const bytes = damaged(random, stream);
      await attempt(bytes.toString('hex'), () => subscribe(bytes, table));
    }

    /** Sends `input` once the command has ended or begun to stream. The server must keep serving other clients. */
    const exchange = async (command: string, input: Buffer): Promise<void> => {
      const client = await RawClient.open({ host: '127.0.0.1', sqlPort: port });
      client.send(STARTUP);
      await client.until('Z');
      client.send(serialize.query(command));
      checkAnswers(await client.until('W', 'Z'));
      client.send(input, serialize.copyDone(), serialize.end());
      client.endSending();
      checkAnswers(await client.closed().finally(() => client.destroy()));
      await owner.query('SELECT * FROM pg_replication_slots, pg_stat_replication');
    };
    for (let i = 0; i < CONNECTIONS_PER_ROUND; i++) {
      const input = damaged(random, replies);
      await attempt(input.toString('hex'), () => exchange(startCommand(false), input));
      const command = mutateText(random, pick(random, COMMANDS), COMMANDS);
      await attempt(command, () => exchange(command, Buffer.alloc(0)));
    }
  });
