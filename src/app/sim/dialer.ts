/**
 * Simulated connections to the SQL port of a node, for subscriptions and benchmarks. The host `simN` is node N. Bytes
 * arrive in order after a random delay. A connection closes when either process dies, or when a workload cuts it.
 */
import type { DialedSocket, Dialer, DialHandlers } from '../../../base/env/dialer.ts';
import type { SocketHandlers, StreamSocket } from '../../../base/env/sockets.ts';
import type { SimProcess, SimWorld } from './world.ts';

interface Links {
  readonly delayMinMs: number;
  readonly delayMaxMs: number;
  /** Writes arrive in packets of this size, which split messages and transactions. */
  readonly packetBytes: number;
}

interface Listening {
  readonly process: SimProcess;
  readonly accept: (socket: StreamSocket) => void;
}

export class SimDialers {
  /** Applies to new connections. */
  links: Links = { delayMinMs: 0, delayMaxMs: 5, packetBytes: 300 };
  readonly #world: SimWorld;
  readonly #listening = new Map<string, Listening>();
  readonly #open = new Set<SimConnection>();

  constructor(world: SimWorld) {
    this.#world = world;
  }

  listen(node: number, process: SimProcess, accept: Listening['accept']): void {
    this.#listening.set(`sim${node}`, { process, accept });
  }

  dialerOf(process: SimProcess): Dialer {
    return {
      dial: (address, handlers) => {
        const server = 'host' in address ? this.#listening.get(address.host) : undefined;
        const connection = new SimConnection(
          this.#world,
          { process, handlers, links: this.links },
          server,
          this.#open,
        );
        return connection.client;
      },
      readPem: () => Promise.reject(new Error('the simulator has no files')),
      systemRoots: () => '',
    };
  }

  /** Closes all connections, and loses the bytes that are on their way. */
  cutAll(): void {
    for (const connection of this.#open) connection.cut();
  }
}

/** One direction of a connection. It runs events in the receiving process, in order, unless it is paused. */
class Direction {
  readonly #world: SimWorld;
  readonly #receiver: SimProcess | undefined;
  readonly #links: Links;
  readonly #arrived: (() => void)[] = [];
  #lastArrivalMs = 0;
  #isPaused = false;

  constructor(world: SimWorld, receiver: SimProcess | undefined, links: Links) {
    this.#world = world;
    this.#links = links;
    this.#receiver = receiver;
  }

  send(event: () => void): void {
    const { nowMs, random } = this.#world;
    const { delayMinMs, delayMaxMs } = this.#links;
    this.#lastArrivalMs = Math.max(
      this.#lastArrivalMs + 0.001,
      nowMs + delayMinMs + random.next() * (delayMaxMs - delayMinMs),
    );
    this.#world.after(this.#lastArrivalMs - nowMs, () => {
      this.#arrived.push(event);
      this.#deliver();
    });
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#world.after(0, () => this.#deliver());
  }

  #deliver(): void {
    this.#receiver?.run(() => {
      this.#receiver?.cpu?.chargeRead(this);
      while (!this.#isPaused && this.#arrived.length > 0) this.#arrived.shift()?.();
    });
  }
}

class SimConnection {
  readonly client: DialedSocket;
  readonly #toClient: Direction;
  readonly #toServer: Direction;
  readonly #clientHandlers: DialHandlers;
  readonly #open: Set<SimConnection>;
  readonly #packetBytes: number;
  #serverHandlers: SocketHandlers | undefined;
  #isCut = false;

  constructor(
    world: SimWorld,
    client: {
      readonly process: SimProcess;
      readonly handlers: DialHandlers;
      readonly links: Links;
    },
    server: Listening | undefined,
    open: Set<SimConnection>,
  ) {
    this.#toClient = new Direction(world, client.process, client.links);
    this.#toServer = new Direction(world, server?.process, client.links);
    this.#packetBytes = client.links.packetBytes;
    this.#clientHandlers = client.handlers;
    this.#open = open.add(this);
    this.client = {
      write: (bytes) =>
        this.#send(this.#toServer, bytes, (copy) => this.#serverHandlers?.onData(copy)),
      pause: () => this.#toClient.pause(),
      resume: () => this.#toClient.resume(),
      close: () => this.#close(),
      encrypt: noTls,
    };
    if (server?.process.isAlive !== true) {
      this.#close();
      return;
    }
    this.#toServer.send(() => server.accept(this.#serverSocket(server.process)));
    for (const { whenKilled } of [client.process, server.process])
      void whenKilled.then(() => this.cut());
  }

  cut(): void {
    this.#isCut = true;
    this.#close();
  }

  #serverSocket(server: SimProcess): StreamSocket {
    return {
      address: '127.0.0.1',
      remote: '127.0.0.1:1',
      local: '127.0.0.1:1',
      canEncrypt: false,
      encrypt: noTls,
      write: (bytes) => {
        server.cpu?.charge('send');
        this.#send(this.#toClient, bytes, (copy) => this.#clientHandlers.onData(copy));
        return true;
      },
      bufferedBytes: () => 0,
      pause: () => this.#toServer.pause(),
      resume: () => this.#toServer.resume(),
      end: () => this.#close(),
      destroy: () => this.#close(),
      setHandlers: (handlers) => (this.#serverHandlers = handlers),
    };
  }

  #send(direction: Direction, bytes: Uint8Array, receive: (copy: Buffer) => void): void {
    if (!this.#open.has(this)) return;
    for (let at = 0; at < bytes.length; at += this.#packetBytes) {
      const copy = Buffer.from(bytes.subarray(at, at + this.#packetBytes));
      direction.send(() => {
        if (!this.#isCut) receive(copy);
      });
    }
  }

  #close(): void {
    if (!this.#open.delete(this)) return;
    for (const direction of [this.#toClient, this.#toServer]) direction.resume();
    this.#toClient.send(() => this.#clientHandlers.onClose('the connection was closed'));
    this.#toServer.send(() => this.#serverHandlers?.onClose());
  }
}

function noTls(): Promise<never> {
  return Promise.reject(new Error('simulated connections do not support TLS'));
}
