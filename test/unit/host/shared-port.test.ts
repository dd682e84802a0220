/** Tests the handover of the shared port at the moments that real processes rarely hit. The tests play the nodes. */
import type { ChildProcess } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import net from 'node:net';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { NodeLoad, ToNode } from '../../../src/app/host/shared-port/messages.ts';
import { SHARED_PORT_TOPIC } from '../../../src/app/host/shared-port/messages.ts';
import { SharedPort } from '../../../src/app/host/shared-port/shared-port.ts';
import { freePort } from '../../support/free-ports.ts';

const HOST = '127.0.0.1';
const STARTUP = Buffer.from([0, 0, 0, 9, 0, 3, 0, 0, 0]);

class ScriptedNode extends EventEmitter {
  connected = true;
  readonly requests: { id: number; question: ToNode }[] = [];

  constructor(id: number, load: NodeLoad) {
    super();
    shared.onSpawned(id, this as unknown as ChildProcess);
    this.emit('message', { topic: SHARED_PORT_TOPIC, id: 1, question: { kind: 'load', load } });
  }

  send(sent: { id: number; question?: ToNode }): void {
    if (sent.question !== undefined) this.requests.push({ id: sent.id, question: sent.question });
    this.emit('sent');
  }

  async asked(kind: ToNode['kind']): Promise<void> {
    while (this.requests.length === 0) await once(this, 'sent');
    expect(this.requests[0]?.question.kind).toBe(kind);
  }

  async answer(kind: ToNode['kind'], state: NodeLoad['state'] = 'ready'): Promise<void> {
    await this.asked(kind);
    const answer = { state, connections: 0 };
    this.emit('message', { topic: SHARED_PORT_TOPIC, id: this.requests.shift()?.id, answer });
    await turn();
  }

  /** As a real process that dies with a handle on its way, this emits no 'disconnect'. */
  die(): void {
    this.emit('exit');
    this.connected = false;
    this.emit('close');
  }
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const ready = (id: number, connections: number): ScriptedNode =>
  new ScriptedNode(id, { state: 'ready', connections });

let port = 0;
let shared: SharedPort;

beforeEach(async () => {
  port = await freePort();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  shared = new SharedPort([{ host: HOST, port }], () => undefined);
});

afterEach(() => {
  shared.close();
  vi.useRealTimers();
});

/** Connects, and resolves to all that the client receives until its connection ends. */
async function connect(): Promise<string> {
  await turn();
  const socket = net.connect(port, HOST);
  await once(socket, 'connect');
  let received = '';
  socket.on('data', (bytes: Buffer) => (received += bytes.toString('latin1')));
  socket.on('error', () => undefined).write(STARTUP);
  return new Promise((resolve) => socket.once('close', () => resolve(received)));
}

it.each([
  ['dies', (node: ScriptedNode) => Promise.resolve().then(() => node.die())],
  ['declines', (node: ScriptedNode) => node.answer('connection', 'closed')],
])('gives a connection to another node if the first %s before it confirms', async (_, fail) => {
  const [first, second] = [ready(1, 0), ready(2, 5)];
  const ended = connect();
  await first.answer('probe');
  await first.asked('connection');
  await fail(first);
  await second.answer('probe');
  await second.answer('connection');
  // The scripted node has no descriptor, so the connection ends when the supervisor closes its own.
  expect(await ended).toBe('');
});

it('ends a connection that a silent node may still read, and gives it to no other', async () => {
  const [first, second] = [ready(1, 0), ready(2, 5)];
  const ended = connect();
  await first.answer('probe');
  await first.asked('connection');
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await ended).toBe('');
  expect(second.requests).toEqual([]);
});

it('waits for a late node rather than use a starting one', async () => {
  const [late, starting] = [
    ready(1, 9),
    new ScriptedNode(2, { state: 'starting', connections: 0 }),
  ];
  const ended = connect();
  await late.asked('probe');
  await vi.advanceTimersByTimeAsync(1000);
  await late.answer('probe');
  await late.answer('connection');
  await ended;
  expect(starting.requests).toEqual([]);
});

it.each([
  ['ready', 'unready'],
  ['unready', 'starting'],
] as const)('prefers a busy node that is %s to an idle one that is %s', async (better, worse) => {
  const idle = new ScriptedNode(1, { state: worse, connections: 0 });
  const busy = new ScriptedNode(2, { state: better, connections: 9 });
  const ended = connect();
  await busy.answer('probe', better);
  await busy.answer('connection', better);
  await ended;
  expect(idle.requests).toEqual([]);
});

it('waits only a short time for a paused node, and then uses one that is not ready', async () => {
  const [paused, unready] = [
    ready(1, 0),
    new ScriptedNode(2, { state: 'unready', connections: 0 }),
  ];
  const ended = connect();
  await paused.asked('probe');
  await vi.advanceTimersByTimeAsync(1000);
  expect(unready.requests).toEqual([]);
  await vi.advanceTimersByTimeAsync(1000);
  await unready.answer('probe', 'unready');
  await unready.answer('connection', 'unready');
  expect(await ended).toBe('');
});

it('refuses a client with 57P03 if no node answers', async () => {
  const node = ready(1, 0);
  const ended = connect();
  await node.asked('probe');
  await vi.advanceTimersByTimeAsync(5000);
  expect(await ended).toContain('C57P03\0Mno node on this host accepts connections');
});

it('is closed while no node is listening', async () => {
  await expect(connect()).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  const node = new ScriptedNode(1, { state: 'starting', connections: 0 });
  const ended = connect();
  await node.answer('probe', 'starting');
  await node.answer('connection', 'starting');
  await ended;
  node.die();
  await expect(connect()).rejects.toMatchObject({ code: 'ECONNREFUSED' });
});
