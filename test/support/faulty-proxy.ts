/** A TCP proxy in front of a test cluster. It acts as a load balancer whose connections can fail in several ways. */
import { once } from 'node:events';
import net from 'node:net';

interface Link {
  readonly client: net.Socket;
  readonly server: net.Socket;
  isSilent: boolean;
}

interface Cut {
  readonly text: string;
  readonly lost: 'request' | 'reply';
  /** Runs after the server has sent the lost reply, and before the client notices. */
  readonly onCut: (() => Promise<unknown>) | undefined;
}

export class FaultyProxy {
  /** The URL to which new connections are forwarded. */
  target: string;
  /** While this is set, new connections get no answer. */
  isUnreachable = false;
  readonly #links = new Set<Link>();
  readonly #server = net.createServer((client) => this.#accept(client));
  #cut: Cut | undefined;

  static async start(target: string): Promise<FaultyProxy> {
    const proxy = new FaultyProxy(target);
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  private constructor(target: string) {
    this.target = target;
  }

  get url(): string {
    const url = new URL(this.target);
    url.port = String((this.#server.address() as net.AddressInfo).port);
    return url.href;
  }

  /** The open connections stay open, but carry no more data. */
  silence(): void {
    for (const link of this.#links) link.isSilent = true;
  }

  /** Closes the connection that next sends `text`, before the server gets the request or the client the reply. */
  cutAt(text: string, lost: 'request' | 'reply', onCut?: () => Promise<unknown>): void {
    this.#cut = { text, lost, onCut };
  }

  /** New connections are refused from now on. */
  stopListening(): void {
    this.#server.close();
  }

  close(): void {
    this.#server.close();
    for (const { client, server } of this.#links) {
      client.destroy();
      server.destroy();
    }
  }

  #accept(client: net.Socket): void {
    const server = net.connect(Number(new URL(this.target).port), '127.0.0.1');
    const link = { client, server, isSilent: this.isUnreachable };
    let losesReply = false;
    let onCut: Cut['onCut'];
    this.#links.add(link);
    client.on('data', (bytes) => {
      const lost = this.#cut && bytes.includes(this.#cut.text) ? this.#cut.lost : undefined;
      if (lost !== undefined) [onCut, this.#cut] = [this.#cut?.onCut, undefined];
      losesReply ||= lost === 'reply';
      if (lost === 'request') client.destroy();
      else if (!link.isSilent) server.write(bytes);
    });
    server.on('data', (bytes) => {
      if (losesReply) void Promise.resolve(onCut?.()).finally(() => client.destroy());
      else if (!link.isSilent) client.write(bytes);
    });
    server.on('close', () => client.end());
    client.on('close', () => {
      // The server does not learn that a silent connection was closed.
      if (link.isSilent) return;
      server.destroy();
      this.#links.delete(link);
    });
    for (const socket of [client, server]) socket.setNoDelay().on('error', () => undefined);
  }
}
