/**
 * Tests when a connection flushes its responses, using in-memory sockets and event-loop iterations that the test ends
 * by hand.
 */
import { serialize } from 'pg-protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { Counters } from '../../../base/counters.ts';
import type { Scheduler } from '../../../base/env/env.ts';
import { nodeClock } from '../../../base/env/node/node-clock.ts';
import { nodeRandom } from '../../../base/env/node/node-random.ts';
import { nodeScheduler } from '../../../base/env/node/node-scheduler.ts';
import type { SocketHandlers, StreamSocket } from '../../../base/env/sockets.ts';
import { SqlServer } from '../../../src/app/pgwire/server.ts';
import { silentLogger } from '../../../src/app/sim/world.ts';
import { Planner } from '../../../sql/plan/planner.ts';
import { SqlSessionFactory } from '../../../sql/node/session-factory.ts';
import { LocalKv } from '../../support/local-kv.ts';
import { ResponsiveClock } from '../../../base/responsive-clock.ts';

const READY_FOR_QUERY = 'Z';
const TERMINATE = Buffer.from([0x58, 0, 0, 0, 4]);

/**
 * The events of all sockets, in order: `a: 1` for a response with that value on socket `a`, and `a: end` for its close.
 */
let events: string[];
let turn: (() => void)[];
let accept: (socket: StreamSocket) => void;
let server: SqlServer;

class MemSocket implements StreamSocket {
  readonly remote = 'memory';
  readonly local = 'memory';
  readonly address = undefined;
  readonly canEncrypt = false;
  readonly #name: string;
  #handlers: SocketHandlers | undefined;
  output = Buffer.alloc(0);

  constructor(name: string) {
    this.#name = name;
  }

  send(bytes: Buffer): void {
    this.#handlers?.onData(bytes);
  }

  write(bytes: Uint8Array): boolean {
    this.output = Buffer.concat([this.output, bytes]);
    const text = Buffer.from(bytes).toString('latin1');
    const values = [...text.matchAll(/value(\d)/g)].map(([, value]) => value);
    if (text.includes(READY_FOR_QUERY)) events.push(`${this.#name}: ${values.join(' ')}`);
    return true;
  }

  setHandlers(handlers: SocketHandlers): void {
    this.#handlers = handlers;
  }

  end(): void {
    events.push(`${this.#name}: end`);
  }

  bufferedBytes(): number {
    return 0;
  }

  pause(): void {}
  resume(): void {}
  destroy(): void {}
  encrypt(): Promise<never> {
    return Promise.reject(new Error('no TLS'));
  }
}

let nowMs = 0;
/** The callbacks of the timers that were set for one hour. */
let hourTimers: (() => void)[];

beforeEach(async () => {
  events = [];
  turn = [];
  hourTimers = [];
  const scheduler: Scheduler = {
    ...nodeScheduler,
    deferLast: (fn) => void turn.push(fn),
    after: (delayMs, fn) => {
      if (delayMs === 3_600_000) hourTimers.push(fn);
      return nodeScheduler.after(delayMs, fn);
    },
  };
  const env = {
    clock: { ...nodeClock, monotonicMs: () => nowMs },
    responsive: new ResponsiveClock(nodeClock, nodeScheduler),
    random: nodeRandom,
    log: silentLogger,
    scheduler,
    counters: new Counters(),
  };
  const kv = new LocalKv({ after: (delayMs, fn) => nodeScheduler.after(delayMs, fn) });
  const sessions = new SqlSessionFactory(kv, env, { planner: new Planner() });
  server = new SqlServer(env, sessions, {
    listen: [{ host: 'memory', port: 1 }],
    connectionsMax: 9,
  });
  await server.listen({
    ownNetworks: () => [],
    listen: (_address, onSocket) => {
      accept = onSocket;
      return Promise.resolve({ port: 1, close: () => Promise.resolve() });
    },
  });
});

function endTurn(): void {
  for (const fn of turn.splice(0)) fn();
}

async function settle(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

async function connect(name: string): Promise<MemSocket> {
  const socket = new MemSocket(name);
  accept(socket);
  socket.send(serialize.startup({ user: 'quorate', database: 'quorate' }));
  await settle();
  endTurn();
  events = [];
  return socket;
}

const select = (value: number): Buffer => serialize.query(`SELECT 'value${value}'`);

describe('responses', () => {
  it('are sent at the end of the event-loop iteration, in one write per client', async () => {
    const a = await connect('a');
    const b = await connect('b');
    a.send(Buffer.concat([select(1), select(2)]));
    b.send(select(3));
    await settle();
    expect(events).toEqual([]);
    endTurn();
    expect(events).toEqual(['a: 1 2', 'b: 3']);
  });

  it("are sent before the same client's next message is processed", async () => {
    const a = await connect('a');
    a.send(select(1));
    await settle();
    a.send(select(2));
    expect(events).toEqual(['a: 1']);
    await settle();
    endTurn();
    expect(events).toEqual(['a: 1', 'a: 2']);
  });

  it('are sent before the connection closes', async () => {
    const a = await connect('a');
    a.send(Buffer.concat([select(1), TERMINATE]));
    await settle();
    endTurn();
    expect(events).toEqual(['a: 1', 'a: end']);
  });
});

describe('an overloaded server', () => {
  /** Starts the queued requests, and ends that event-loop iteration. */
  async function nextIteration(): Promise<void> {
    await settle();
    await settle();
    endTurn();
  }

  /** Spends the budget of this event-loop iteration. */
  async function overload(): Promise<void> {
    (await connect('first')).send(select(0));
    nowMs += 5;
  }

  it('postpones requests, and starts those of open transactions first', async () => {
    const [fresh, open] = [await connect('fresh'), await connect('open')];
    open.send(serialize.query('BEGIN'));
    await nextIteration();
    await overload();
    fresh.send(Buffer.concat([select(1), select(2)]));
    open.send(select(3));
    await nextIteration();
    expect(events).toEqual(['first: 0']);
    await nextIteration();
    expect(events).toEqual(['first: 0', 'open: 3', 'fresh: 1 2']);
  });

  it('cancels a statement that is still queued', async () => {
    const a = await connect('a');
    await overload();
    a.send(serialize.query('SELECT pg_sleep(1000)'));
    const canceling = new MemSocket('canceling');
    accept(canceling);
    const key = a.output.indexOf(Buffer.from('K\0\0\0\x0c')) + 5;
    canceling.send(serialize.cancel(a.output.readInt32BE(key), a.output.readInt32BE(key + 4)));
    await nextIteration();
    expect(a.output.toString('latin1')).toContain('57014');
  });

  it('does not count a queued session as idle', async () => {
    const a = await connect('a');
    a.send(serialize.query("SET idle_session_timeout = '1h'"));
    await nextIteration();
    await overload();
    a.send(select(1));
    for (const fire of hourTimers.splice(0)) fire();
    await nextIteration();
    await nextIteration();
    expect(events).toEqual(['first: 0', 'a: 1']);
    hourTimers.at(-1)?.();
    expect(events.at(-1)).toBe('a: end');
  });
});

describe('a draining server', () => {
  it('closes idle connections immediately, and the others when their transaction ends', async () => {
    const idle = await connect('idle');
    const busy = await connect('busy');
    busy.send(serialize.query('BEGIN'));
    await settle();
    endTurn();
    events = [];
    const drained = server.drain(60_000);
    await settle();
    expect(events).toEqual(['idle: end']);
    busy.send(select(1));
    busy.send(Buffer.concat([serialize.query('COMMIT'), select(2)]));
    idle.send(select(3));
    await drained;
    expect(events).toEqual(['idle: end', 'busy: 1', 'busy: ', 'busy: end']);
  });
});
