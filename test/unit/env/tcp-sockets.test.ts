/** Tests client sockets over real connections on the loopback interface. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { afterEach, expect, it, vi } from 'vitest';
import type { Listener, StreamSocket } from '../../../base/env/sockets.ts';
import { clientSockets } from '../../../base/env/node/net/tcp-sockets.ts';
import { LACKS } from '../../support/systems.ts';

const HOST = '127.0.0.1';
const listeners: Listener[] = [];
afterEach(async () => {
  for (const listener of listeners.splice(0)) await listener.close();
});

interface Accepted {
  readonly socket: StreamSocket;
  readonly received: Buffer[];
  readonly drained: Promise<void>;
  readonly closed: Promise<void>;
}

async function connected(): Promise<{ client: net.Socket; server: Accepted }> {
  const { promise: accepted, resolve: resolveAccepted } = Promise.withResolvers<Accepted>();
  const listener = await clientSockets().listen({ host: HOST, port: 0 }, (socket) => {
    const received: Buffer[] = [];
    const { promise: drained, resolve: onDrain }: PromiseWithResolvers<void> =
      Promise.withResolvers();
    const { promise: closed, resolve: onClose }: PromiseWithResolvers<void> =
      Promise.withResolvers();
    const onEnd = (): void => socket.end();
    socket.setHandlers({ onData: (bytes) => void received.push(bytes), onDrain, onEnd, onClose });
    resolveAccepted({ socket, received, drained, closed });
  });
  listeners.push(listener);
  const client = net.connect({ host: HOST, port: listener.port });
  client.on('error', () => undefined);
  return { client, server: await accepted };
}

it('carries bytes both ways, and closes only after sending them', async () => {
  const { client, server } = await connected();
  const got: Buffer[] = [];
  client.on('data', (bytes: Buffer) => void got.push(bytes));
  const ended = new Promise<void>((resolve) => client.once('close', () => resolve()));
  client.write('question');
  expect(server.socket.write(Buffer.from('answer'))).toBe(true);
  server.socket.end();
  await ended;
  await server.closed;
  expect(Buffer.concat(got).toString()).toBe('answer');
  expect(server.socket.address).toBe(HOST);
});

it('keeps the order of writes that the kernel takes only in part', async () => {
  const { client, server } = await connected();
  const parts = [1, 16 << 20, 3, 1 << 20].map((length, i) => Buffer.alloc(length, i));
  expect(parts.map((part) => server.socket.write(part))).toEqual([true, false, false, false]);
  server.socket.end();
  const got = Buffer.concat(await client.toArray());
  expect(got.equals(Buffer.concat(parts))).toBe(true);
});

it('can still be written to when the client has ended its side', async () => {
  const listener = await clientSockets().listen({ host: HOST, port: 0 }, (socket) => {
    socket.setHandlers({
      onData: () => undefined,
      onDrain: () => undefined,
      onClose: () => undefined,
      onEnd: () => {
        socket.write(Buffer.from('answer'));
        socket.end();
      },
    });
  });
  listeners.push(listener);
  const client = net.connect({ host: HOST, port: listener.port, allowHalfOpen: true });
  client.end('question');
  const got = await Array.fromAsync<Buffer>(client);
  expect(Buffer.concat(got).toString()).toBe('answer');
});

it('signals backpressure for a slow reader, and signals when it has drained', async () => {
  const { client, server } = await connected();
  client.pause();
  const chunk = Buffer.alloc(64 * 1024);
  let writes = 0;
  while (server.socket.write(chunk)) writes++;
  expect(writes).toBeGreaterThan(1);
  expect(server.socket.bufferedBytes()).toBeGreaterThan(0);
  client.resume();
  await server.drained;
  expect(server.socket.bufferedBytes()).toBe(0);
  client.destroy();
  await server.closed;
  expect(server.socket.write(chunk)).toBe(true);
});

it('closes after a timeout if the client does not read the remaining data', async () => {
  const { client, server } = await connected();
  client.pause();
  while (server.socket.write(Buffer.alloc(64 * 1024)));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  server.socket.end();
  vi.advanceTimersByTime(60_000);
  vi.useRealTimers();
  await server.closed;
  client.destroy();
});

it.skipIf(LACKS.unixSockets)(
  'listens on a Unix socket, even if a killed process left the socket file behind',
  async () => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-socket-'));
    const file = path.join(dir, '.s.PGSQL.1');
    const address = { path: file };
    const onSocket = (socket: StreamSocket): void => {
      socket.setHandlers({
        onData: (bytes) => {
          socket.write(Buffer.from(`${bytes.toString()} from ${socket.address ?? 'here'}`));
          socket.end();
        },
        onDrain: () => undefined,
        onEnd: () => undefined,
        onClose: () => undefined,
      });
    };
    const leaving = `require('net').createServer().listen(${JSON.stringify(file)}, () => process.kill(process.pid, 9))`;
    spawnSync(process.execPath, ['-e', leaving]);
    expect(fs.existsSync(file)).toBe(true);
    listeners.push(await clientSockets().listen(address, onSocket));
    await expect(clientSockets().listen(address, onSocket)).rejects.toMatchObject({
      code: 'port_taken',
    });
    const client = net.connect(file);
    client.write('hello');
    const got = await Array.fromAsync<Buffer>(client);
    expect(Buffer.concat(got).toString()).toBe('hello from here');
    for (const listener of listeners.splice(0)) await listener.close();
    expect(fs.existsSync(file)).toBe(false);
    fs.rmSync(dir, { recursive: true });
  },
);

it('a port that is in use fails with port_taken', async () => {
  const listener = await clientSockets().listen({ host: HOST, port: 0 }, () => undefined);
  listeners.push(listener);
  const second = clientSockets().listen({ host: HOST, port: listener.port }, () => undefined);
  await expect(second).rejects.toMatchObject({ code: 'port_taken' });
});
