/**
 * A proxy between an application and the database. It spreads connections over the nodes, and records every statement
 * and every error. An application may hide an error from its users: Payload reports success when `COMMIT` fails.
 */
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import type { BackendMessage } from 'pg-protocol/dist/messages.js';
import { CommandCompleteMessage, DatabaseError } from 'pg-protocol/dist/messages.js';
import { Parser } from 'pg-protocol/dist/parser.js';
import type { FrontendMessage } from '../../../src/app/pgwire/frontend-decoder.ts';
import { FrontendDecoder } from '../../../src/app/pgwire/frontend-decoder.ts';
import { freePort } from '../../support/free-ports.ts';
import { buffersOf } from '../../support/wire-values.ts';

const HOST = '127.0.0.1';
const VALUE_LENGTH_MAX = 60;

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface WireError {
  readonly sqlState: string;
  readonly message: string;
  /** The last statement that the client had sent. */
  readonly statement: string;
}

export class Proxy {
  /** The errors that the database has sent, in order. */
  readonly errors: WireError[] = [];
  readonly #server: net.Server;
  readonly #sockets = new Set<net.Socket>();
  readonly #log: fs.WriteStream;

  /** Each line of `logFile` has a time in milliseconds, the number of a connection, and a statement or its outcome. */
  constructor(nodes: readonly Address[], logFile: string) {
    this.#log = fs.createWriteStream(logFile);
    let accepted = 0;
    this.#server = net.createServer({ noDelay: true }, (client) => {
      const node = net.connect({ ...nodes[accepted++ % nodes.length]!, noDelay: true });
      this.#relay(client, node, accepted);
    });
  }

  /** Resolves with the proxy's `host:port`. */
  async listen(): Promise<string> {
    const port = await freePort();
    await once(this.#server.listen(port, HOST), 'listening');
    return `${HOST}:${port}`;
  }

  async close(): Promise<void> {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
    await once(this.#log.end(), 'close');
  }

  #relay(client: net.Socket, node: net.Socket, connection: number): void {
    const log = (text: string): void => {
      const line = text.replaceAll(/\s+/gu, ' ');
      this.#log.write(`${Math.round(performance.now())} ${connection} ${line}\n`);
    };
    for (const socket of [client, node]) {
      this.#sockets.add(socket);
      socket.on('close', () => this.#sockets.delete(socket));
    }
    client.on('error', () => node.destroy());
    node.on('error', () => client.destroy()).pipe(client);

    let statement = '';
    void skipEncryption(client).then((startup) => {
      node.write(startup);
      client.pipe(node);
      readStatements(client, (text, values) => {
        statement = text;
        log(values.length === 0 ? text : `${text} -- ${values.join(', ')}`);
      });
    });
    const replies = new Parser();
    const onReply = (reply: BackendMessage): void => {
      if (reply instanceof DatabaseError) {
        const { code: sqlState = '', message, detail = '' } = reply;
        this.errors.push({ sqlState, message, statement });
        log(`=> ERROR ${sqlState} ${message}. ${detail}`);
      } else if (reply instanceof CommandCompleteMessage) {
        log(`=> ${reply.text}`);
      }
    };
    node.on('data', (chunk: Buffer) => replies.parse(chunk, onReply));
  }
}

/** Declines requests for encryption, because the proxy must read the traffic. Resolves with the startup packet. */
function skipEncryption(client: net.Socket): Promise<Buffer> {
  const decoder = new FrontendDecoder();
  let chunks: Buffer[] = [];
  return new Promise((resolve) => {
    client.on('data', function onData(chunk: Buffer) {
      chunks.push(chunk);
      decoder.push(chunk);
      const kind = decoder.nextStartup()?.kind;
      if (kind === 'ssl' || kind === 'gssenc') {
        chunks = [];
        client.write('N');
      } else if (kind !== undefined) {
        client.off('data', onData).pause();
        resolve(Buffer.concat(chunks));
      }
    });
  });
}

/** Calls `onStatement` for each statement that the client executes, with the start of each parameter. */
function readStatements(
  client: net.Socket,
  onStatement: (text: string, values: readonly string[]) => void,
): void {
  const decoder = new FrontendDecoder();
  const prepared = new Map<string, string>();
  client.on('data', (chunk: Buffer) => {
    decoder.push(chunk);
    for (;;) {
      const message = nextMessage(decoder);
      if (message === undefined) return;
      if (message.kind === 'query') onStatement(message.text, []);
      else if (message.kind === 'parse') prepared.set(message.name, message.text);
      else if (message.kind === 'bind') {
        const values = buffersOf(message.values).map((value) =>
          JSON.stringify(value?.toString('utf8', 0, VALUE_LENGTH_MAX) ?? null),
        );
        onStatement(prepared.get(message.statement) ?? '', values);
      }
    }
  });
}

/** Skips what the decoder rejects, such as a password. The database decides whether the message is valid. */
function nextMessage(decoder: FrontendDecoder): FrontendMessage | undefined {
  for (;;) {
    const buffered = decoder.bufferedBytes();
    try {
      return decoder.next();
    } catch (error) {
      if (decoder.bufferedBytes() === buffered) throw error;
    }
  }
}
