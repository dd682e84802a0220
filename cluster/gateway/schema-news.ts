/**
 * Tells the other nodes at once when a table's schema has changed, before the client that changed it is told: what they
 * know of the catalog is then not older than what any client has seen. Only a courtesy that spares clients errors and
 * retries: a node that is not reached finds out by the fences, on which correctness rests. What no fence says, such as that
 * a name has come to be, it is told to ask for anew once it has its peers back.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { SchemaListener, TableFence } from '../../src/kv/kv-client.ts';
import type { Transport } from '../transport/transport.ts';

const METHOD = 'schema.changed';
/** A node that takes longer is left to the fences. */
const TELL_MAX_MS = 1000;

interface News {
  readonly tables: readonly TableFence[];
}

export class SchemaNews {
  readonly #transport: Transport;
  readonly #peers: () => readonly NodeId[];
  readonly #listeners: SchemaListener[] = [];

  constructor(transport: Transport, peers: () => readonly NodeId[]) {
    this.#transport = transport;
    this.#peers = peers;
    transport.register(METHOD, async (body) => {
      await Promise.all((body as News).tables.map((table) => this.#hear(table)));
      return true;
    });
    transport.onPeerChange((_, isUp) => {
      if (isUp) void this.#hear(undefined);
    });
  }

  listen(listener: SchemaListener): void {
    this.#listeners.push(listener);
  }

  async #hear(table: TableFence | undefined): Promise<void> {
    await Promise.all(this.#listeners.map((listener) => listener(table)));
  }

  /** Resolves when every node that can be reached knows. Never throws. */
  async tell(tables: readonly TableFence[]): Promise<void> {
    const news: News = { tables };
    await Promise.allSettled(
      this.#peers().map((peer) => {
        return this.#transport.call(peer, METHOD, news, { timeoutMs: TELL_MAX_MS });
      }),
    );
  }
}
