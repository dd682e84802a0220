/** Tests `TcpNetwork`, which carries frames between nodes, over real connections on the loopback interface. */
import dns from 'node:dns/promises';
import { once } from 'node:events';
import net from 'node:net';
import { setImmediate } from 'node:timers/promises';
import pg from 'pg';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { NodeId } from '../../../base/ids.ts';
import { nodeId } from '../../../base/ids.ts';
import { httpRequest } from '../../support/http-client.ts';
import type { Endpoint } from '../../support/tcp-endpoints.ts';
import { freePort } from '../../support/free-ports.ts';
import { LOOPBACK, startEndpoint, stopEndpoints, until } from '../../support/tcp-endpoints.ts';
import type { JoinRequest } from '../../../base/env/node/peers/join-protocol.ts';
import { requestJoin } from '../../../base/env/node/peers/join-protocol.ts';
import { OLDEST_PEER_VERSION, PREVIOUS_VERSION, RELEASE_VERSION } from '../../../base/version.ts';
import { LACKS } from '../../support/systems.ts';

const A = nodeId(1);
const B = nodeId(2);
const WITHOUT_TLS = { certificates: undefined, isNetworkInsecure: false };
afterEach(stopEndpoints);

async function ports(): Promise<Map<NodeId, number>> {
  return new Map([
    [A, await freePort()],
    [B, await freePort()],
  ]);
}

async function pair(): Promise<{ a: Endpoint; b: Endpoint; at: Map<NodeId, number> }> {
  const at = await ports();
  const a = await startEndpoint(A, at);
  const b = await startEndpoint(B, at);
  await until(a, () => a.events.includes('up 2'));
  await until(b, () => b.events.includes('up 1'));
  return { a, b, at };
}

function hello(clusterId: string, sender: number, release = RELEASE_VERSION, protocol = 2): Buffer {
  return framed(Buffer.from(`quorate${protocol}\n${clusterId}\n${sender}\n1\n\n${release}`));
}

function framed(bytes: Buffer): Buffer {
  const head = Buffer.alloc(4);
  head.writeUInt32BE(bytes.length);
  return Buffer.concat([head, bytes]);
}

function connect(port: number): Promise<net.Socket> {
  return new Promise((resolve, reject) => {
    const socket = net.connect({ host: LOOPBACK, port }, () => resolve(socket));
    socket.once('error', reject);
  });
}

function closed(socket: net.Socket): Promise<void> {
  socket.on('error', () => undefined);
  socket.resume();
  return new Promise((resolve) => socket.once('close', () => resolve()));
}

describe('frames', () => {
  it('of all sizes arrive whole and in order', async () => {
    const { a, b } = await pair();
    const small = Array<number>(LACKS.longWrites ? 1000 : 2000).fill(17);
    const sizes = [0, 1, 3, 65_535, 65_536, 5_000_000, 2, ...small];
    const sent = sizes.map((size, i) => Buffer.alloc(size, i & 255));
    for (const frame of sent) a.network.send(B, frame);
    await until(b, () => b.frames.length === sent.length);
    expect(b.frames.every(({ from }) => from === A)).toBe(true);
    expect(b.frames.every(({ bytes }, i) => bytes.equals(sent[i]!))).toBe(true);
  });

  it('to unknown or unconnected peers are dropped', async () => {
    const at = await ports();
    const a = await startEndpoint(A, at);
    a.network.send(B, Buffer.from('lost'));
    a.network.send(nodeId(9), Buffer.from('lost'));
    const b = await startEndpoint(B, at);
    await until(a, () => a.events.includes('up 2'));
    a.network.send(B, Buffer.from('kept'));
    await until(b, () => b.frames.length > 0);
    expect(b.frames.map(({ bytes }) => bytes.toString())).toEqual(['kept']);
  });

  it('may arrive split at any byte', async () => {
    const at = await ports();
    const a = await startEndpoint(A, at);
    const socket = await connect(a.network.port);
    socket.setNoDelay(true);
    const bytes = Buffer.concat([
      hello('one', 2),
      framed(Buffer.from('abc')),
      framed(Buffer.from('d')),
    ]);
    for (const byte of bytes) {
      await new Promise<void>((resolve) => socket.write(Buffer.of(byte), () => resolve()));
    }
    await until(a, () => a.frames.length === 2);
    expect(a.frames.map((frame) => frame.bytes.toString())).toEqual(['abc', 'd']);
    socket.destroy();
  });
});

describe('peers', () => {
  it('with another protocol version are rejected, and the fix is logged once', async () => {
    const a = await startEndpoint(A, await ports());
    const first = framed(Buffer.from('quorate1\none\n2'));
    for (const bytes of [first, first, hello('one', 2, 4), hello('one', 2, 99, 99)]) {
      const socket = await connect(a.network.port);
      socket.write(bytes);
      await closed(socket);
    }
    const rest =
      `which cannot run beside version ${RELEASE_VERSION} of node 1: stop all nodes, then start them all with version ${RELEASE_VERSION}; ` +
      `or run version ${OLDEST_PEER_VERSION} on all nodes, and finalize that upgrade first`;
    expect(a.logLines).toEqual([
      `network: refused 127.0.0.1: node 2 runs version 1, ${rest}`,
      `network: refused 127.0.0.1: node 2 runs version 4, ${rest}`,
      `network: refused 127.0.0.1: node 1 runs version ${RELEASE_VERSION}, but the cluster needs version 99: upgrade node 1`,
    ]);
  });

  it('of different clusters reject each other, and both log the two cluster ids', async () => {
    const at = await ports();
    const a = await startEndpoint(A, at, { clusterId: 'one' });
    const b = await startEndpoint(B, at, { clusterId: 'two' });
    const own = 'node 1 belongs to cluster "one", but node 2 belongs to "two"';
    const other = 'node 2 belongs to cluster "two", but node 1 belongs to "one"';
    const isLogged = (end: Endpoint, logLines: string): boolean =>
      end.logLines.some((each) => each.includes(logLines));
    await until(a, () => isLogged(a, `: ${own}`) && isLogged(a, `refused 127.0.0.1: ${other}`));
    await until(b, () => isLogged(b, `: ${other}`) && isLogged(b, `refused 127.0.0.1: ${own}`));
    expect([...a.events, ...b.events]).toEqual([]);
  });

  it('with a mismatched introduction are rejected, and do not replace an existing connection', async () => {
    const at = await ports();
    const introduction = {
      own: () => 'ours',
      refusalOf: (_: NodeId, text: string) => (text === 'ours' ? undefined : `not "${text}"`),
    };
    const a = await startEndpoint(A, at, { introduction });
    await startEndpoint(B, at, { introduction });
    await until(a, () => a.events.includes('up 2'));
    const socket = await connect(a.network.port);
    socket.write(framed(Buffer.from(`quorate2\none\n2\n1\ntheirs\n${RELEASE_VERSION}`)));
    const [answer] = (await once(socket, 'data')) as [Buffer];
    expect(answer.subarray(4).toString()).toBe('refused\nnot "theirs"');
    await closed(socket);
    expect(a.logLines).toEqual(['network: refused 127.0.0.1: not "theirs"']);
    expect(a.events).toEqual(['up 2']);
  });

  it("at another node's address are rejected, and both sides log which node is there", async () => {
    const at = await ports();
    const c = nodeId(3);
    const b = await startEndpoint(B, new Map([...at, [c, await freePort()]]));
    // Node 1 is misconfigured with node 2's address for node 3.
    const a = await startEndpoint(A, new Map([...at, [c, at.get(B)!]]));
    const reason =
      'node 1 connected to node 2 instead of node 3: check the addresses in --init-nodes';
    await until(b, () => b.logLines.includes(`network: refused 127.0.0.1: ${reason}`));
    await until(a, () => a.logLines.some((each) => each.endsWith(`: ${reason}`)));
    await until(a, () => a.events.includes('up 2'));
    expect(a.events).toEqual(['up 2']);
  });

  it('are reported down when their connection closes, and up when they reconnect', async () => {
    const { a, b, at } = await pair();
    await b.network.stop();
    await until(a, () => a.events.includes('down 2'));
    await startEndpoint(B, at);
    await until(a, () => a.events.length === 3);
    expect(a.events).toEqual(['up 2', 'down 2', 'up 2']);
  });

  it('are up only when connected in both directions, so that replies can be sent', async () => {
    const at = await ports();
    const a = await startEndpoint(A, at);
    // Another server accepts connections at node 2's address, but never connects back.
    const taken: net.Socket[] = [];
    const server = net.createServer(
      (socket) => void taken.push(socket.on('error', () => undefined)),
    );
    const accepted = new Promise<void>((resolve) => server.once('connection', () => resolve()));
    await new Promise<void>((resolve) =>
      server.listen({ host: LOOPBACK, port: at.get(B) }, resolve),
    );
    await accepted;
    expect(a.events).toEqual([]);
    const socket = await connect(a.network.port);
    socket.write(hello('one', 2));
    await until(a, () => a.events.includes('up 2'));
    socket.destroy();
    await until(a, () => a.events.includes('down 2'));
    for (const each of taken) each.destroy();
    server.close();
  });

  it('that reconnect replace their older connection', async () => {
    const { a } = await pair();
    const socket = await connect(a.network.port);
    socket.write(Buffer.concat([hello('one', 2), framed(Buffer.from('new'))]));
    await until(a, () => a.frames.length === 1);
    expect(a.events.slice(0, 3)).toEqual(['up 2', 'down 2', 'up 2']);
    socket.destroy();
  });
});

describe('membership changes', () => {
  const C = nodeId(3);
  const rosterOf = (version: number, at: ReadonlyMap<NodeId, number>) => {
    const nodes = [...at].map(([id, peerPort]) => ({ id, host: LOOPBACK, peerPort }));
    return { version, nextId: 4, nodes };
  };
  const reception = {
    cluster: () => ({ id: 'one', founders: '1=here:1', roster: '' }),
    admit: ({ port }: JoinRequest) =>
      Promise.resolve({ kind: 'admitted' as const, text: `${port}` }),
  };

  it('connect added members, and notify removed ones', async () => {
    const { a, b, at } = await pair();
    const all = new Map([...at, [C, await freePort()]]);
    const c = await startEndpoint(C, all);
    // The configured address of a founding member takes precedence over the membership record, so B's wrong port is
    // ignored.
    a.network.setPeers(rosterOf(1, new Map([...all, [B, 1]])));
    await until(a, () => a.events.includes('up 3'));
    expect(a.events).toEqual(['up 2', 'up 3']);
    all.delete(B);
    a.network.setPeers(rosterOf(2, all));
    await until(b, () => b.events.includes('struck off'));
    await until(a, () => a.events.includes('down 2'));
    expect(c.events).toEqual(['up 1']);
  });

  it('are allowed beside the previous release, until the cluster version excludes it', async () => {
    const at = await ports();
    const a = await startEndpoint(A, at, { reception });
    const member = { host: LOOPBACK, port: a.network.port };
    const application = { clusterId: 'one', host: LOOPBACK, port: 9 };
    expect(await requestJoin(member, WITHOUT_TLS, application)).toEqual({
      kind: 'admitted',
      text: '9',
    });
    const older = await connect(a.network.port);
    older.write(Buffer.concat([hello('one', 2, PREVIOUS_VERSION), framed(Buffer.from('here'))]));
    await until(a, () => a.frames.length === 1);
    expect((await requestJoin(member, WITHOUT_TLS, application)).kind).toBe('admitted');
    a.network.setClusterVersion(RELEASE_VERSION);
    await closed(older);
    const again = await connect(a.network.port);
    again.write(hello('one', 2, PREVIOUS_VERSION));
    const [answer] = (await once(again, 'data')) as [Buffer];
    expect(answer.toString()).toContain(
      `node 2 runs version ${PREVIOUS_VERSION}, but the cluster needs version ${RELEASE_VERSION}: upgrade node 2`,
    );
    again.destroy();
  });

  it('do not admit a node of an older release', async () => {
    const a = await startEndpoint(A, await ports(), { reception });
    const older = await connect(a.network.port);
    older.write(framed(Buffer.from(['quorate: may I join?', 'one', LOOPBACK, 9].join('\n'))));
    const [answer] = (await once(older, 'data')) as [Buffer];
    expect(answer.toString()).toContain('the new node runs version 3');
    older.destroy();
  });
});

describe('connections from non-members', () => {
  const cases: [string, Buffer][] = [
    ['of another cluster', hello('two', 2)],
    ['that are no member', hello('one', 3)],
    ['that say they are this node', hello('one', 1)],
    ['that speak something else', Buffer.from('GET / HTTP/1.1\r\n\r\n')],
    ['with a hello of great length', framed(Buffer.alloc(1100))],
  ];
  it.each(cases)('%s are rejected without affecting other connections', async (_, bytes) => {
    const { a, b } = await pair();
    const socket = await connect(a.network.port);
    const end = closed(socket);
    socket.write(Buffer.concat([bytes, framed(Buffer.from('evil'))]));
    await end;
    b.network.send(A, Buffer.from('good'));
    await until(a, () => a.frames.length > 0);
    expect(a.frames.map((frame) => frame.bytes.toString())).toEqual(['good']);
    expect(a.events).toEqual(['up 2']);
  });

  it('that are SQL or HTTP clients are told which port to use', async () => {
    const a = await startEndpoint(A, await ports());
    const client = new pg.Client({ host: LOOPBACK, port: a.network.port, user: 'postgres' });
    const answer =
      'this port is for the other nodes of the cluster: connect SQL clients to the port';
    await expect(client.connect()).rejects.toThrow(answer);
    const asked = await httpRequest({ port: a.network.port });
    expect([asked.status, asked.text]).toEqual([400, expect.stringContaining(answer)]);
    expect(a.logLines).toEqual([
      `network: refused ${LOOPBACK}: a SQL client connected to the peer port`,
      `network: refused ${LOOPBACK}: an HTTP client connected to the peer port`,
    ]);
  });

  it('a frame with an oversized length closes its connection', async () => {
    const at = await ports();
    const a = await startEndpoint(A, at);
    const socket = await connect(a.network.port);
    const end = closed(socket);
    socket.write(Buffer.concat([hello('one', 2), Buffer.alloc(4, 0xff)]));
    await end;
    expect(a.frames).toEqual([]);
  });
});

it('a port that is in use fails with port_taken', async () => {
  const at = await ports();
  await startEndpoint(A, at);
  await expect(startEndpoint(A, at)).rejects.toMatchObject({ code: 'port_taken' });
});

it('dials a peer that has connected without waiting for the backoff', async () => {
  const at = await ports();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const a = await startEndpoint(A, at);
  while (vi.getTimerCount() === 0) await setImmediate();
  await startEndpoint(B, at);
  await until(a, () => a.events.length > 0);
  expect(a.events).toEqual(['up 2']);
});

it('dials the previous address of a peer while the name server does not answer', async () => {
  const lookup = vi
    .spyOn(dns, 'lookup')
    .mockResolvedValueOnce([{ address: LOOPBACK, family: 4 }] as never)
    .mockReturnValue(new Promise<never>(() => undefined));
  onTestFinished(() => lookup.mockRestore());
  const at = await ports();
  let b = await startEndpoint(B, at);
  const a = await startEndpoint(A, at, { peerHost: 'localhost' });
  for (const ups of [1, 2]) {
    await until(a, () => a.events.filter((event) => event === 'up 2').length >= ups);
    await b.network.stop();
    b = await startEndpoint(B, at);
  }
  await until(b, () => b.events.includes('up 1'));
  expect(lookup).toHaveBeenCalledTimes(2);
});

describe('a silent connection', () => {
  /** Forwards connections to a port. `forget` drops the bytes of all that are open, as a firewall would. */
  async function firewall(port: number): Promise<{ port: number; forget: () => void }> {
    const sockets: net.Socket[] = [];
    const server = net.createServer((near) => {
      const far = net.connect({ host: LOOPBACK, port });
      for (const socket of [near, far]) sockets.push(socket.on('error', () => near.destroy()));
      near.pipe(far).pipe(near);
    });
    onTestFinished(() => {
      server.close();
      for (const socket of sockets) socket.destroy();
    });
    await once(server.listen(0, LOOPBACK), 'listening');
    const forget = (): void => sockets.forEach((socket) => socket.unpipe());
    return { port: (server.address() as net.AddressInfo).port, forget };
  }

  /** Runs through the deadline in about two ticks of the network. */
  const fastClock = (): number => 5 * performance.now();

  it('is replaced, and the peer is reported as down in between', async () => {
    const at = await ports();
    const b = await startEndpoint(B, at);
    const wall = await firewall(at.get(B)!);
    let nowMs = (): number => 0;
    const a = await startEndpoint(A, new Map(at).set(B, wall.port), { nowMs: () => nowMs() });
    await until(a, () => a.events.includes('up 2'));
    wall.forget();
    // An acknowledgement that is in flight covers the frames before it, so keep sending as a node does.
    const pings = setInterval(() => a.network.send(B, Buffer.from('ping')), 20);
    onTestFinished(() => clearInterval(pings));
    nowMs = fastClock;
    await until(a, () => a.events.includes('timeout'));
    const frozenMs = fastClock();
    nowMs = () => frozenMs;
    await until(b, () => b.frames.length > 0);
    expect(a.events).toEqual(['up 2', 'timeout', 'down 2', 'up 2']);
  });

  it('is not replaced by one that only the kernel of a paused peer has accepted', async () => {
    const at = await ports();
    const accepted: net.Socket[] = [];
    const paused = net.createServer((socket) => accepted.push(socket.on('error', () => undefined)));
    await once(paused.listen(at.get(B), LOOPBACK), 'listening');
    onTestFinished(() => {
      paused.close();
      for (const socket of accepted) socket.destroy();
    });
    let nowMs = (): number => 0;
    const a = await startEndpoint(A, at, { nowMs: () => nowMs() });
    const inbound = await connect(a.network.port);
    accepted.push(inbound);
    inbound.write(hello('one', 2));
    await until(a, () => a.events.includes('up 2'));
    nowMs = fastClock;
    while (accepted.length < 4) await once(paused, 'connection');
    expect(a.events).toEqual(['up 2', 'timeout', 'down 2']);
  });

  it('is prevented by acknowledging a frame before it is complete', async () => {
    const a = await startEndpoint(A, await ports());
    const socket = await connect(a.network.port);
    let bytes = 0;
    socket.on('data', (chunk: Buffer) => (bytes += chunk.length));
    socket.write(hello('one', 2));
    const frame = framed(Buffer.alloc(100));
    // The hello is acknowledged twice.
    while (bytes < 8) await once(socket, 'data');
    socket.write(frame.subarray(0, 50));
    await once(socket, 'data');
    expect([bytes, a.frames.length]).toEqual([12, 0]);
    socket.destroy();
  });
});
