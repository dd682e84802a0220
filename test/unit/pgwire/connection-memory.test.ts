/** The buffers of connections count against the SQL budget, and long messages wait for their memory in order. */
import { serialize } from 'pg-protocol';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { NodeMemory } from '../../../sql/exec/node-memory.ts';
import { type Upload, UploadQueue } from '../../../src/app/pgwire/memory/upload-queue.ts';
import { SessionMemory } from '../../../sql/session/state/session-memory.ts';
import { RawClient } from '../../e2e/raw-client.ts';
import { type LocalServer, startLocalServer } from '../../support/local-server.ts';
import { VirtualTime } from '../../support/sql-harness.ts';

const MIB = 2 ** 20;

describe('a server with a budget of 16 MiB', () => {
  let memory: NodeMemory;
  let server: LocalServer;
  const clients: RawClient[] = [];

  beforeEach(async () => {
    memory = new NodeMemory(16 * MIB);
    server = await startLocalServer({ memory });
  });

  afterEach(async () => {
    for (const client of clients.splice(0)) client.destroy();
    await server.close();
  });

  async function connect(): Promise<RawClient> {
    const client = await RawClient.connect({ host: '127.0.0.1', sqlPort: server.port });
    clients.push(client);
    return client;
  }

  const upload = (bytes: number): Buffer =>
    Buffer.concat([
      serialize.parse({ text: 'SELECT octet_length($1::bytea)' }),
      serialize.bind({ values: [Buffer.alloc(bytes)] }),
      serialize.execute(),
      serialize.sync(),
    ]);
  const answerOf = async (client: RawClient): Promise<string> =>
    (await client.until('Z')).map(({ type }) => type).join('');
  const untilHeld = (bytes: number): Promise<void> =>
    vi.waitFor(() => expect(Math.round(memory.heldBytes / MIB)).toBe(bytes / MIB), 10_000);

  it('serves uploads that together exceed it', async () => {
    const all = await Promise.all(Array.from({ length: 12 }, connect));
    for (const client of all) client.send(upload(3 * MIB));
    expect(new Set(await Promise.all(all.map(answerOf)))).toEqual(new Set(['12DCZ']));
    expect(memory.heldBytes).toBe(0);
  });

  it('charges an unfinished message, and reads the next one when its client has gone', async () => {
    const [first, second, short] = [await connect(), await connect(), await connect()];
    first.send(upload(3 * MIB).subarray(0, 1000));
    await untilHeld(3 * MIB);
    second.send(upload(2 * MIB));
    short.send(upload(MIB / 2));
    expect(await answerOf(short)).toBe('12DCZ');
    expect(server.counters.sqlBytesReceived).toBeLessThan(1.5 * MIB);
    first.destroy();
    expect(await answerOf(second)).toBe('12DCZ');
    expect(memory.heldBytes).toBe(0);
  });

  it('counts a connection as busy only while its request waits', async () => {
    const [holder, served, gone] = [await connect(), await connect(), await connect()];
    const untilBusy = (count: number): Promise<void> =>
      vi.waitFor(() => expect(memory.busyConnections).toBe(count), 10_000);
    holder.send(serialize.query('CREATE TABLE t (v text)'));
    await holder.until('Z');
    await untilBusy(0);
    for (const client of [served, gone]) client.send(serialize.query('COPY t FROM STDIN'));
    await untilBusy(2);
    served.send(serialize.copyDone());
    await untilBusy(1);
    gone.destroy();
    await untilBusy(0);
  });

  it('reserves memory for a long pipeline until its Sync, or refuses it', async () => {
    const [first, second] = [await connect(), await connect()];
    const execution = [serialize.bind({}), serialize.execute()];
    const pipeline = Buffer.concat([
      serialize.parse({ text: 'SELECT 1' }),
      ...Array.from({ length: 20 }, () => execution).flat(),
    ]);
    first.send(pipeline);
    await vi.waitFor(() => expect(memory.heldBytes).toBe(384 << 10), 10_000);
    const rest = memory.freeBytes;
    memory.take(rest);
    memory.reserve.borrow('superusers', memory.reserve.shareBytes);
    second.send(Buffer.concat([pipeline, serialize.sync()]));
    expect(await answerOf(second)).toBe(`1${'2DC'.repeat(15)}EZ`);
    first.send(serialize.sync());
    expect(await answerOf(first)).toBe(`1${'2DC'.repeat(20)}Z`);
    expect(memory.heldBytes).toBe(rest);
  });

  it('discards the long messages of a failed request without waiting for memory', async () => {
    const [holder, client] = [await connect(), await connect()];
    holder.send(upload(3 * MIB).subarray(0, 1000));
    await untilHeld(3 * MIB);
    client.send(serialize.query('COPY missing FROM STDIN'));
    client.send(serialize.copyData(Buffer.alloc(2 * MIB)));
    client.send(Buffer.concat([serialize.parse({ text: 'wrong' }), upload(2 * MIB)]));
    expect([await answerOf(client), await answerOf(client)]).toEqual(['EZ', 'EZ']);
    // A waiting message would have ended the silent upload.
    await untilHeld(3 * MIB);
  });

  it('charges the unfinished row of a COPY', async () => {
    const client = await connect();
    client.send(serialize.query('CREATE TABLE t (v text); COPY t FROM STDIN'));
    await client.until('G');
    const part = serialize.copyData(Buffer.alloc(MIB / 32, 'x'));
    for (let i = 0; i < 128; i++) client.send(part);
    await vi.waitFor(() => expect(memory.heldBytes).toBeGreaterThanOrEqual(4 * MIB), 10_000);
    for (let i = 0; i < 320; i++) client.send(part);
    client.send(serialize.copyDone());
    expect((await client.until('E')).at(-1)?.body.toString()).toContain('53200');
    await client.until('Z');
    await untilHeld(0);
  });

  it('charges the rows of a COPY until its client has read them', async () => {
    const client = await connect();
    const rows = "SELECT repeat('x', 1000) FROM generate_series(1, 20000)";
    client.send(serialize.query(`CREATE TABLE t AS ${rows}`));
    await client.until('Z');
    client.stopReading();
    client.send(serialize.query('COPY t TO STDOUT'));
    await vi.waitFor(() => expect(memory.heldBytes).toBeGreaterThan(MIB), 10_000);
    client.destroy();
    await untilHeld(0);
  });

  it('charges a long row until its client has read it', async () => {
    const client = await connect();
    client.send(
      serialize.query(
        "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, repeat('x', 2 << 20))",
      ),
    );
    await client.until('Z');
    client.stopReading();
    for (let i = 0; i < 20; i++) client.send(serialize.query('SELECT v FROM t WHERE id = 1'));
    await vi.waitFor(() => expect(memory.heldBytes).toBeGreaterThanOrEqual(2 * MIB), 10_000);
    client.destroy();
    await untilHeld(0);
  });

  it.each([
    [0, MIB / 2, 2 * MIB],
    [9 * MIB, 0, MIB / 2],
  ])(
    'reads input behind a statement only while it has room: %i bytes in use',
    async (used, least, most) => {
      const [holder, client, witness] = [await connect(), await connect(), await connect()];
      holder.send(serialize.query('SELECT pg_advisory_lock(1)'));
      await holder.until('Z');
      memory.take(used);
      const filler = serialize.query(`SELECT '${'x'.repeat(10_000)}' IS NULL`);
      client.send(
        serialize.query('SELECT pg_advisory_lock(1)'),
        Buffer.concat(Array(300).fill(filler)),
      );
      for (let i = 0; i < 100; i++) {
        witness.send(serialize.sync());
        await witness.until('Z');
      }
      expect(server.counters.sqlBytesReceived).toBeLessThan(most);
      expect(memory.heldBytes - used).toBeGreaterThanOrEqual(least);
      holder.destroy();
      for (let i = 0; i <= 300; i++) expect(await answerOf(client)).toBe('TDCZ');
      expect(memory.heldBytes).toBe(used);
    },
  );
});

describe('the queue of uploads', () => {
  function setUp() {
    const time = new VirtualTime();
    const node = new NodeMemory(18 * MIB);
    const queue = new UploadQueue({ clock: { monotonicMs: () => time.nowMs }, scheduler: time });
    const events: string[] = [];
    const enter = (name: string, mib: number, missingBytes = () => 0): Upload => {
      const onDecided = (isAdmitted: boolean) =>
        events.push(`${name} ${isAdmitted ? 'begins' : 'fails'}`);
      const memory = new SessionMemory(node).forStatement();
      const upload = { bytes: mib * MIB, memory, missingBytes, onDecided };
      if (queue.enter(upload)) onDecided(true);
      return upload;
    };
    return { time, node, queue, events, enter };
  }

  it('keeps the order of arrival, and runs a message above the share alone', () => {
    const { queue, events, enter } = setUp();
    const [a, b] = [enter('a', 2), enter('b', 100), enter('c', 2)];
    expect(events).toEqual(['a begins']);
    queue.leave(a);
    expect(events).toEqual(['a begins', 'b begins']);
    queue.leave(b);
    expect(events.at(-1)).toBe('c begins');
  });

  it('leaves two thirds of the budget for running short messages', () => {
    const { events, enter } = setUp();
    for (let i = 0; i < 10; i++) enter('short', 1);
    expect(events).toHaveLength(6);
  });

  it('refuses a silent upload only when another one waits', () => {
    const { time, events, enter } = setUp();
    enter('silent', 3, () => 100);
    time.advance(60_000);
    enter('next', 3);
    time.advance(100);
    expect(events).toEqual(['silent begins', 'silent fails', 'next begins']);
  });

  it('keeps a slow upload, and refuses a waiter after thirty seconds', () => {
    const { time, node, events, enter } = setUp();
    let missing = MIB;
    enter('slow', 3, () => missing--);
    enter('next', 3);
    time.advance(29_000);
    expect(events).toEqual(['slow begins']);
    time.advance(1100);
    expect([events, node.heldBytes]).toEqual([['slow begins', 'next fails'], 3 * MIB]);
  });
});
