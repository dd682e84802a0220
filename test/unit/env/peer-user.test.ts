/** Tests that nodes without certificates accept only peers of their own operating system user. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import net from 'node:net';
import process from 'node:process';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { requestClusterInfo } from '../../../base/env/node/peers/join-protocol.ts';
import {
  encodeHello,
  encodeRefusal,
  removedNodeReason,
} from '../../../base/env/node/peers/peer-hello.ts';
import { usersOf } from '../../../base/env/node/peers/peer-user.ts';
import { nodeId } from '../../../base/ids.ts';
import { RELEASE_VERSION } from '../../../base/version.ts';
import { freePort } from '../../support/free-ports.ts';
import { LACKS } from '../../support/systems.ts';
import { LOOPBACK, startEndpoint, stopEndpoints, until } from '../../support/tcp-endpoints.ts';

const A = nodeId(1);
const B = nodeId(2);
const OTHER_USER = 12345;
const REFUSAL = `the user ids 0 and ${OTHER_USER}: start all nodes as the same user, or with --certs DIR`;
const reception = {
  cluster: () => ({ id: 'one', founders: '1=here:1', roster: '' }),
  admit: () => Promise.resolve({ kind: 'admitted' as const, text: '' }),
};
afterEach(stopEndpoints);

/** Listens as another user. It forwards connections to `target`, or else answers each with `replyHex`. */
async function listenAsOtherUser({ target = 0, replyHex = '' }) {
  const script = `
    process.setuid(${OTHER_USER});
    const server = net.createServer((socket) => {
      socket.on('error', () => {});
      if (${target} === 0) socket.write(Buffer.from('${replyHex}', 'hex'));
      else socket.pipe(net.connect(${target}, '${LOOPBACK}').on('error', () => {})).pipe(socket);
    });
    server.listen(0, '${LOOPBACK}', () => process.stdout.write(String(server.address().port)));`;
  const child = spawn(process.execPath, ['-e', script]);
  onTestFinished(() => void child.kill());
  return Number((await once(child.stdout, 'data'))[0]);
}

async function portsWith(portOfB: number) {
  return new Map([
    [A, await freePort()],
    [B, portOfB],
  ]);
}

describe.skipIf(LACKS.otherUsers)('another user of the machine', () => {
  const hello = encodeHello({
    protocol: RELEASE_VERSION,
    clusterId: 'one',
    from: B,
    to: A,
    introduction: '',
  });

  it.each([
    [false, 'is refused'],
    [true, 'is accepted'],
  ])('with an insecure network (%s) %s as a peer', async (isNetworkInsecure) => {
    const a = await startEndpoint(A, await portsWith(await freePort()), { isNetworkInsecure });
    const socket = net.connect(await listenAsOtherUser({ target: a.network.port }), LOOPBACK);
    onTestFinished(() => void socket.destroy());
    socket.write(Buffer.concat([hello, Buffer.from([0, 0, 0, 1, 7])]));
    await until(a, () => a.frames.length + a.logLines.length > 0);
    expect(a.frames).toHaveLength(isNetworkInsecure ? 1 : 0);
    expect(a.logLines.join().includes(REFUSAL)).toBe(!isNetworkInsecure);
  });

  it('cannot ask for the cluster, nor answer for it', async () => {
    const a = await startEndpoint(A, await portsWith(await freePort()), { reception });
    const open = await startEndpoint(A, await portsWith(await freePort()), {
      reception,
      isNetworkInsecure: true,
    });
    const ask = async (target: number, isNetworkInsecure: boolean) =>
      requestClusterInfo(
        { host: LOOPBACK, port: await listenAsOtherUser({ target }) },
        { certificates: undefined, isNetworkInsecure },
      );
    const refused = { problem: expect.stringContaining(REFUSAL) };
    expect(await ask(a.network.port, true)).toEqual(refused);
    expect(await ask(open.network.port, false)).toEqual(refused);
    expect(await ask(open.network.port, true)).toMatchObject({ id: 'one' });
  });

  it("gets no frames at a stopped peer's port", async () => {
    const a = await startEndpoint(A, await portsWith(await listenAsOtherUser({})));
    await until(a, () => a.logLines.length > 0);
    expect(a.logLines).toEqual([expect.stringContaining(REFUSAL)]);
  });

  it('cannot tell a node that it has been removed', async () => {
    const replyHex = encodeRefusal(removedNodeReason(A)).toString('hex');
    const a = await startEndpoint(A, await portsWith(await listenAsOtherUser({ replyHex })));
    await until(a, () => a.logLines.some((line) => line.includes('refused by')));
    expect(a.events).toEqual([]);
  });
});

describe('the table of sockets', () => {
  const connection = {
    localAddress: '127.0.0.1',
    localPort: 0x1d6c,
    remoteAddress: '127.0.0.1',
    remotePort: 0xa000,
  };
  const NEAR = '0100007F:1D6C';
  const FAR = '0100007F:A000';
  const MAPPED = '0000000000000000FFFF0000';
  const line = (own: string, other: string, state: string, user: number, inode: number) =>
    `   3: ${own} ${other} ${state} 00000000:00000000 00:00000000 00000000 ${String(user).padStart(5)}        0 ${inode} 1 0\n`;
  const listener = (own: string, user: number) => line(own, '00000000:0000', '0A', user, 5);

  it.each([
    ['an accepted connection', line(FAR, NEAR, '01', 7, 9) + listener(FAR, 8), [7]],
    ['an IPv6 socket', line(MAPPED + FAR, MAPPED + NEAR, '01', 7, 9), [7]],
    ['a connection in the backlog', line(FAR, NEAR, '01', 0, 0) + listener(FAR, 8), [8]],
    ['a wildcard listener', line(FAR, NEAR, '01', 0, 0) + listener('00000000:A000', 8), [8]],
    ['a closed connection', line(FAR, NEAR, '05', 0, 0) + listener(FAR, 8), []],
    ['the same port on another address', line('0200007F:A000', NEAR, '01', 7, 9), []],
    ['a system without the table', '', undefined],
  ])('names the user of %s', (_, table, users) => {
    const own = table === '' ? '' : line(NEAR, FAR, '01', 1000, 4);
    expect(usersOf(connection, own + table)).toEqual(users);
  });
});
