/** Clients that ask an etcd port for far more than its node has memory for. They discard what they receive. */
import { once } from 'node:events';
import http2 from 'node:http2';
import { GrpcClient } from './etcd-wire.ts';

export const TOO_MANY = '8 etcdserver: too many requests';

export class EtcdFlood {
  readonly #url: string;
  readonly #sessions: http2.ClientHttp2Session[] = [];

  constructor(port: number) {
    this.#url = `http://127.0.0.1:${port}`;
  }

  connect(): GrpcClient {
    const session = http2.connect(this.#url, { maxSessionMemory: 1000 });
    session.on('error', () => undefined);
    session.once('connect', () => session.setLocalWindowSize(2 ** 30));
    session.settings({ initialWindowSize: 2 ** 18 });
    this.#sessions.push(session);
    return new GrpcClient(session);
  }

  /** Makes `count` equal calls at once. Returns their distinct outcomes: `0`, or a status with its message. */
  async calls(count: number, name: string, request: object): Promise<string[]> {
    const client = this.connect();
    const outcomes = Array.from({ length: count }, async () => {
      const stream = client.open(name);
      stream.raw.removeAllListeners('data').resume();
      stream.send(request);
      stream.raw.end();
      const { status, message } = await stream.result;
      return `${status} ${message}`.trim();
    });
    return [...new Set(await Promise.all(outcomes))].sort();
  }

  /** Returns the distinct HTTP statuses. */
  async posts(count: number, path: string, request: object): Promise<number[]> {
    const statuses = Array.from({ length: count }, async () => {
      const body = JSON.stringify(request);
      const response = await fetch(`${this.#url}/v3/${path}`, { method: 'POST', body });
      await response.body?.pipeTo(new WritableStream());
      return response.status;
    });
    return [...new Set(await Promise.all(statuses))].sort((a, b) => a - b);
  }

  /** Opens watches on streams that are not read. Resolves when the server has answered each. */
  async stalledWatches(count: number, createRequest: object): Promise<void> {
    const client = this.connect();
    const answers = Array.from({ length: count }, () => {
      const stream = client.open('Watch/Watch');
      stream.raw.pause();
      stream.send({ createRequest });
      return once(stream.raw, 'response');
    });
    await Promise.all(answers);
  }

  close(): void {
    for (const session of this.#sessions.splice(0)) session.destroy();
  }
}
