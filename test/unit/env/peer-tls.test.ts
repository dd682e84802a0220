/**
 * Tests TLS between nodes on the loopback interface: which peers are accepted, and what both sides log about a rejected
 * one.
 */
import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';
import { afterEach, describe, expect, it } from 'vitest';
import { nodeId } from '../../../base/ids.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { IssuedPair } from '../../../src/app/host/certificates/issue-certificate.ts';
import {
  issueAuthority,
  issueForClient,
  issueForNode,
} from '../../../src/app/host/certificates/issue-certificate.ts';
import type { PeerCertificates } from '../../../base/env/node/peers/peer-tls.ts';
import type { Endpoint } from '../../support/tcp-endpoints.ts';
import { freePort } from '../../support/free-ports.ts';
import { encodeHello } from '../../../base/env/node/peers/peer-hello.ts';
import { RELEASE_VERSION } from '../../../base/version.ts';
import { LOOPBACK, startEndpoint, stopEndpoints, until } from '../../support/tcp-endpoints.ts';

const A = nodeId(1);
const B = nodeId(2);
const DAY_MS = 86_400_000;
const YEAR = { nowMs: Date.now(), days: 365 };
const authority = await issueAuthority(YEAR);
const good = await issueForNode(authority, [LOOPBACK], YEAR);

afterEach(stopEndpoints);

function shown({ certificate: cert, key }: IssuedPair, ca = authority.certificate) {
  return { forPeers: { ca, cert, key, minVersion: 'TLSv1.3' as const } };
}

async function ports(): Promise<Map<NodeId, number>> {
  return new Map([
    [A, await freePort()],
    [B, await freePort()],
  ]);
}

async function pair(a: PeerCertificates | undefined, b: PeerCertificates | undefined) {
  const at = await ports();
  const ends = [
    await startEndpoint(A, at, a === undefined ? {} : { certificates: a }),
    await startEndpoint(B, at, b === undefined ? {} : { certificates: b }),
  ] as const;
  return { a: ends[0], b: ends[1], at };
}

/** Returns an endpoint's warnings, with port numbers masked because they differ between runs. */
const loggedBy = ({ logLines }: Endpoint): string[] =>
  logLines.map((text) => text.replace(/:\d{4,5}\b/, ':PORT'));

async function heard(end: Endpoint, ...texts: string[]): Promise<void> {
  await until(end, () => texts.every((text) => loggedBy(end).includes(`network: ${text}`)));
}

describe('nodes with certificates', () => {
  it('talk to each other; frames of all sizes arrive whole and in order', async () => {
    const { a, b } = await pair(shown(good), shown(good));
    await until(a, () => a.events.includes('up 2'));
    const sizes = [0, 1, 3, 65_535, 65_536, 5_000_000, 2, ...Array<number>(2000).fill(17)];
    const sent = sizes.map((size, i) => Buffer.alloc(size, i & 255));
    for (const frame of sent) a.network.send(B, frame);
    await until(b, () => b.frames.length === sent.length);
    expect(b.frames.every(({ from, bytes }, i) => from === A && bytes.equals(sent[i]!))).toBe(true);
    expect([...a.logLines, ...b.logLines]).toEqual([]);
  });

  it('use new certificates for new connections, and keep existing connections', async () => {
    const other = await issueAuthority(YEAR);
    const both = other.certificate + authority.certificate;
    const certificates = { ...shown(good, both) };
    const { a, b, at } = await pair(certificates, shown(good, both));
    await until(a, () => a.events.includes('up 2'));
    certificates.forPeers = shown(await issueForNode(other, [LOOPBACK], YEAR), both).forPeers;
    a.network.send(B, Buffer.from('on the old connection'));
    await until(b, () => b.frames.length === 1);
    expect(b.events).toEqual(['up 1']);

    // Restart node 2 so that it trusts only the new CA.
    await b.network.stop();
    await until(a, () => a.events.includes('down 2'));
    const next = await issueForNode(other, [LOOPBACK], YEAR);
    const later = await startEndpoint(B, at, { certificates: shown(next, other.certificate) });
    await until(later, () => later.events.includes('up 1'));
    expect(later.logLines).toEqual([]);
  });
});

describe('both nodes log the cause of a rejection:', async () => {
  const foreign = await issueAuthority({ nowMs: Date.now() - DAY_MS, days: 9 });
  const day = new Date(Date.now() - DAY_MS).toISOString().slice(0, 10);
  const cases: [string, PeerCertificates, string][] = [
    [
      'another authority',
      shown(
        await issueForNode(foreign, [LOOPBACK], YEAR),
        foreign.certificate + authority.certificate,
      ),
      `the certificate of node 2 was signed by "O=Quorate, CN=authority of ${day}", ` +
        'which node 1 does not trust: all nodes need the same ca.crt',
    ],
    [
      'the certificate of another host',
      shown(await issueForNode(authority, ['10.0.0.2', 'db.example'], YEAR)),
      'the certificate of node 2 is for 10.0.0.2,db.example, but node 1 knows that node as 127.0.0.1',
    ],
    [
      'one that has expired',
      shown(await issueForNode(authority, [LOOPBACK], { nowMs: Date.now() - 9 * DAY_MS, days: 1 })),
      'the certificate of node 2 or of its CA has expired according to the clock of node 1: ' +
        'renew the certificate, or correct the clock',
    ],
  ];
  it.each(cases)('%s', async (_, certificates, reason) => {
    const { a, b } = await pair(shown(good), certificates);
    // Each node dials the other, so each logs the failure twice.
    await heard(
      a,
      `refused node 2 at ${LOOPBACK}:PORT: ${reason}`,
      `refused ${LOOPBACK}: ${reason}`,
    );
    await heard(b, `refused by ${LOOPBACK}: ${reason}`);
    await heard(b, `refused by node 1 at ${LOOPBACK}:PORT: ${reason}`);
    expect([...a.events, ...b.events]).toEqual([]);
  });

  it('a certificate that is not yet valid because of clock skew', async () => {
    const late = await issueForNode(authority, [LOOPBACK], {
      nowMs: Date.now() + 2 * DAY_MS,
      days: 1,
    });
    const { a, b } = await pair(shown(good), shown(late));
    const isLogged = (end: Endpoint): boolean =>
      end.logLines.some((text) =>
        /refused .*: the certificate of node 2 is not valid before .* UTC according to the clock of node 1: correct/.test(
          text,
        ),
      );
    await until(a, () => isLogged(a));
    await until(b, () => isLogged(b));
  });

  it('no certificates at one end', async () => {
    const { a, b } = await pair(shown(good), undefined);
    const advice = 'does not use TLS: start it with --certs DIR';
    await heard(a, `refused ${LOOPBACK}: node 2 ${advice}`, `node 2 at ${LOOPBACK}:PORT ${advice}`);
    await heard(b, `refused by node 1 at ${LOOPBACK}:PORT: node 2 ${advice}`);
    await heard(b, `refused ${LOOPBACK}: node 2 ${advice}`);
    expect([...a.events, ...b.events]).toEqual([]);
  });
});

describe('connections that are not from a member', () => {
  async function dial(options: tls.ConnectionOptions, port: number): Promise<tls.TLSSocket> {
    const socket = tls.connect({ host: LOOPBACK, port, rejectUnauthorized: false, ...options });
    socket.on('error', () => undefined);
    await once(socket, 'secureConnect');
    return socket;
  }
  const hello = encodeHello({
    protocol: RELEASE_VERSION,
    clusterId: 'one',
    from: B,
    to: A,
    introduction: '',
  });

  it('with a client certificate, or none, are not accepted as a node', async () => {
    const a = await startEndpoint(A, await ports(), { certificates: shown(good) });
    const { certificate: cert, key } = await issueForClient(authority, 'ann', YEAR);
    for (const options of [{ cert, key }, {}]) {
      const socket = await dial(options, a.network.port);
      socket.resume().write(hello);
      await once(socket, 'close');
    }
    expect(loggedBy(a)).toEqual([
      `network: refused ${LOOPBACK}: the certificate of node 2 is not a node certificate: create one with "quorate cert node"`,
      `network: refused ${LOOPBACK}: node 2 presented no certificate: start it with --certs DIR`,
    ]);
    expect(a.events).toEqual([]);
  });

  it('that stall in the handshake are limited in number, and the oldest is closed', async () => {
    const a = await startEndpoint(A, await ports(), { certificates: shown(good) });
    const sockets: net.Socket[] = [];
    for (let i = 0; i < 65; i++) {
      const socket = net.connect({ host: LOOPBACK, port: a.network.port });
      socket.on('error', () => undefined);
      sockets.push(socket);
      await once(socket, 'connect');
      // Send only the beginning of a TLS handshake.
      socket.write(Buffer.of(0x16, 3, 1));
    }
    await once(sockets[0]!.resume(), 'close');
    expect(sockets.slice(1).every(({ destroyed }) => !destroyed)).toBe(true);
    const socket = await dial({ cert: good.certificate, key: good.key }, a.network.port);
    socket.write(hello);
    socket.write(Buffer.from('\0\0\0\x02hi'));
    await until(a, () => a.frames.length === 1);
    for (const each of [...sockets, socket]) each.destroy();
  });
});
