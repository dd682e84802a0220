/** Checks that the client rejects a server that begins a SCRAM exchange and does not prove that it knows the password. */
import { once } from 'node:events';
import net from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { WireClient } from '../../../src/app/client/wire-client.ts';

function authentication(code: number, data = ''): Buffer {
  const message = Buffer.from(`R${'\0'.repeat(8)}${data}`);
  message.writeInt32BE(message.length - 1, 1);
  message.writeInt32BE(code, 5);
  return message;
}

const OK = authentication(0);
const SASL = authentication(10, 'SCRAM-SHA-256\0\0');
const READY = Buffer.from('Z\0\0\0\x05I');

it.each([
  ['skips the final message', [OK, READY]],
  ['skips AuthenticationOk too', [READY]],
  ['sends an empty signature', [authentication(12, 'v='), OK, READY]],
  ['sends a wrong signature', [authentication(12, 'v=AAAA'), OK, READY]],
])('rejects a server that %s', async (_what, messages) => {
  const server = net.createServer((socket) => {
    socket.on('error', () => undefined);
    socket.once('data', () => socket.end(Buffer.concat([SASL, ...messages])));
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as net.AddressInfo;
  const options = { host: '127.0.0.1', port, user: 'u', database: 'd', password: 'secret' };
  await expect(WireClient.connect(options)).rejects.toThrow('the server did not prove');
});
