/** The feeds of a node's watches, one for each set of tables. A node without watches has none. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { WatchFeed, type WatchFeedPorts } from './watch-feed.ts';

const FEEDS_MAX = 1000;

export class WatchFeeds {
  readonly #ports: WatchFeedPorts;
  readonly #feeds = new Map<string, WatchFeed>();

  constructor(ports: WatchFeedPorts) {
    this.#ports = ports;
  }

  /** Returns the feed of the tables. The caller must acquire a cursor before it waits for anything. */
  feedOf(database: number, tableIds: readonly number[]): WatchFeed {
    const ids = tableIds.toSorted((a, b) => a - b);
    const name = `${database} ${ids.join()}`;
    let feed = this.#feeds.get(name);
    if (feed === undefined) {
      if (this.#feeds.size >= FEEDS_MAX) this.#evictUnused();
      feed = new WatchFeed(this.#ports, database, ids, () => this.#feeds.delete(name));
      this.#feeds.set(name, feed);
    }
    return feed;
  }

  close(): void {
    for (const feed of this.#feeds.values()) feed.close();
    this.#feeds.clear();
  }

  #evictUnused(): void {
    for (const [name, feed] of this.#feeds) {
      if (feed.isInUse) continue;
      feed.close();
      this.#feeds.delete(name);
      return;
    }
    throw new SqlError(SQLSTATE.CONFIGURATION_LIMIT_EXCEEDED, 'too many different watches', {
      detail: `A node can watch ${FEEDS_MAX} different sets of tables at a time.`,
      hint: 'Let clients watch the same sets of tables, or connect to another node.',
    });
  }
}
