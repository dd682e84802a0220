/** The client for publishers, against a scripted server that stands behind the `Dialer` port. */
import { createHash } from 'node:crypto';
import { describe, expect, it, vi } from 'vitest';
import { PublisherClient } from '../../../src/app/client/publisher/publisher-client.ts';
import type { Dialer, DialHandlers } from '../../../base/env/dialer.ts';
import type { PublisherConnection } from '../../../base/publishers.ts';
import { VirtualTime } from '../../support/sql-harness.ts';

function message(type: string, body: string | Buffer = ''): Buffer {
  const bytes = Buffer.concat([
    Buffer.from(`${type}\0\0\0\0`),
    typeof body === 'string' ? Buffer.from(body, 'latin1') : body,
  ]);
  bytes.writeInt32BE(bytes.length - 1, 1);
  return bytes;
}

const READY = message('Z', 'I');
const WELCOME = Buffer.concat([
  message('R', '\0\0\0\0'),
  message('S', 'server_version\u000015.4\0'),
  READY,
]);
const md5 = (text: string): string => createHash('md5').update(text).digest('hex');

/** Answers each write with the next reply. The host `down` refuses connections. */
class ScriptedServer {
  readonly time = new VirtualTime();
  readonly received: string[] = [];
  readonly client: PublisherClient;
  handlers: DialHandlers | undefined;
  isPaused = false;

  constructor(replies: Buffer[]) {
    const dial: Dialer['dial'] = (address, handlers) => {
      this.handlers = handlers;
      return {
        write: (bytes) => {
          if ('host' in address && address.host === 'down') {
            handlers.onClose('refused');
            return;
          }
          this.received.push(Buffer.from(bytes).toString('latin1'));
          const reply = replies.shift();
          if (reply !== undefined) handlers.onData(reply);
        },
        pause: () => (this.isPaused = true),
        resume: () => (this.isPaused = false),
        close: () => undefined,
        encrypt: () => Promise.reject(new Error('no TLS here')),
      };
    };
    const dialer = { dial, readPem: () => Promise.resolve(''), systemRoots: () => '' };
    this.client = new PublisherClient({ dialer, scheduler: this.time });
  }

  connect(text: string): Promise<PublisherConnection> {
    return this.client.connect(text, {
      user: 'owner',
      applicationName: 's',
      signal: new AbortController().signal,
    });
  }
}

describe('the client for publishers', () => {
  it.each([
    ['password', '\0\0\0\x03', 'secret'],
    ['md5', '\0\0\0\x05salt', `md5${md5(`${md5('secretowner')}salt`)}`],
  ])(
    'tries the next host, logs in with %s, and fixes the formats',
    async (_method, request, answer) => {
      const server = new ScriptedServer([Buffer.from('N'), message('R', request), WELCOME, READY]);
      expect((await server.connect('host=down,up password=secret')).version).toBe(15);
      const [, startup, password, settings] = server.received;
      expect(startup).toContain('user\0owner\0database\0owner\0replication\0database\0');
      expect(password?.slice(5, -1)).toBe(answer);
      expect(settings).toContain('SET extra_float_digits = 3');
      expect(settings).not.toContain('transaction_timeout');
    },
  );

  it.each([
    ['sslmode=require', [Buffer.from('N')], 'does not support TLS'],
    ['sslmode=require', [Buffer.concat([Buffer.from('S'), WELCOME])], 'does not speak'],
    [
      'sslmode=disable channel_binding=require',
      [message('R', '\0\0\0\x03')],
      'channel binding is required',
    ],
    ['sslmode=disable', [Buffer.from('HTTP/1.1 400 Bad Request')], 'does not speak'],
  ])('fails with %s without sending the password (%#)', async (options, replies, problem) => {
    const server = new ScriptedServer(replies);
    await expect(server.connect(`password=secret ${options}`)).rejects.toThrow(problem);
    expect(server.received.join()).not.toContain('secret');
  });

  it.each([
    ['password=top secret=x', 'the connection option after the password is not supported'],
    ['passfile=/x', 'the connection option "passfile" is not supported'],
    ['sslmode=verify-full', 'sslmode=verify-full needs sslrootcert=FILE or sslrootcert=system'],
    ['gssencmode=require', 'gssencmode must be one of prefer, disable'],
  ])('rejects %s', (text, problem) => {
    expect(() => new ScriptedServer([]).client.check(text)).toThrow(
      `invalid connection string syntax: ${problem}`,
    );
  });

  it('does not pause the socket during a long login, which nothing would resume', async () => {
    const status = message('S', `name\0${'x'.repeat(10_000)}\0`);
    const statuses = Array.from({ length: 110 }, () => status);
    const server = new ScriptedServer([Buffer.concat([message('R', '\0\0\0\0'), ...statuses])]);
    const connecting = server.connect('sslmode=disable');
    await vi.waitUntil(() => server.received.length > 0);
    expect(server.isPaused).toBe(false);
    server.handlers?.onData(WELCOME.subarray(WELCOME.indexOf('S')));
    await vi.waitUntil(() => server.received.length > 1);
    server.handlers?.onData(READY);
    await connecting;
  });

  it('pauses the socket while messages are unread, joins their parts, and gives up after a minute of silence', async () => {
    const server = new ScriptedServer([WELCOME, READY, message('W', '\0\0\0')]);
    const stream = await (
      await server.connect('sslmode=disable')
    ).startReplication('START_REPLICATION');
    const large = message('d', Buffer.alloc(2 << 20));
    server.handlers?.onData(Buffer.concat([message('d', 'small'), large.subarray(0, -1)]));
    expect(server.isPaused).toBe(true);
    expect((await stream.read()).map(String)).toEqual(['small']);
    const reading = stream.read();
    expect(server.isPaused).toBe(false);
    server.handlers?.onData(large.subarray(-1));
    expect((await reading).map(({ length }) => length)).toEqual([2 << 20]);
    const silent = stream.read();
    server.time.advance(60_000);
    await expect(silent).rejects.toThrow('no answer within 60 s');
  });
});
