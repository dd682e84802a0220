/**
 * Prefetches the referencing rows of all foreign keys that have events in a round of the queue. The searches of a
 * cascade then take the round trips of one foreign key for each level, however many tables reference the deleted rows.
 * As with runahead (runahead.ts), the actions still run in order, and only their own reads join the read set.
 */
import type { Steps } from '../../../base/steps.ts';
import { NO_STEPS, wait } from '../../../base/steps.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import type { Row } from '../../types/datum.ts';
import { prefetchSpan } from '../operators/prefetch-span.ts';
import { prefetcherOf } from '../runahead.ts';
import { Speculation } from '../speculation.ts';
import { codecOf } from '../tables/table-codec.ts';
import type { ForeignKeyLink } from './foreign-key-link.ts';
import type { ReferentialPorts } from './referential-ports.ts';
import { constraintFence } from '../tables/needed-values.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A foreign key with more events is left to the runahead of its own search. */
const EVENTS_MAX = threshold('action-prefetch.EVENTS_MAX', 256, 1);

interface Action {
  readonly link: ForeignKeyLink;
  /** Whether the first referencing row fails the statement. */
  readonly isRestricting: boolean;
  /** Returns the referenced rows of up to `count` events that have not fired yet. */
  upcomingRows(count: number): Steps<readonly Row[]>;
}

export class ActionPrefetch {
  readonly #ports: ReferentialPorts;
  readonly #actions: readonly Action[];
  #round: number | undefined;
  #speculation: Speculation | undefined;

  constructor(ports: ReferentialPorts, actions: readonly Action[]) {
    this.#ports = ports;
    this.#actions = actions;
  }

  /** Returns undefined if the round needs no prefetch, or already has it. */
  start(round: number): Steps<void> | undefined {
    if (round === this.#round || this.#actions.length < 2) return undefined;
    const prefetcher = prefetcherOf(this.#ports.txn);
    if (prefetcher === undefined || !prefetcher.isReady) return undefined;
    this.#round = round;
    this.close();
    return this.#fetch((this.#speculation = new Speculation(prefetcher, this.#ports)));
  }

  close(): void {
    this.#speculation?.close();
    this.#speculation = undefined;
  }

  *#fetch(speculation: Speculation): Steps<void> {
    const due: { action: Action; rows: readonly Row[] }[] = [];
    for (const action of this.#actions) {
      const { isIndexed, from, key } = action.link;
      if (!isIndexed || isPartitioned(from) || key.hasPeriod || key.timing !== undefined) continue;
      const rows = yield* action.upcomingRows(EVENTS_MAX.value + 1);
      if (rows.length > 0 && rows.length <= EVENTS_MAX.value) due.push({ action, rows });
    }
    if (due.length < 2) return;
    const tasks = due.flatMap(({ action: { link, isRestricting }, rows }) => {
      // The requests must be those of referrers.ts.
      const options = isRestricting && link.isCovered && rows.length === 1 ? { limit: 1 } : {};
      const fetchesRows = link.secondaryIndex !== undefined;
      const read = {
        codec: codecOf(link.from),
        fence: constraintFence(link.from),
        options,
        fetchesRows,
      };
      return rows.map((row) =>
        speculation.run(() => {
          const span = link.spanFor(row, this.#ports.ctx);
          return span === undefined
            ? NO_STEPS
            : prefetchSpan(speculation.prefetch.reads, span, read);
        }),
      );
    });
    yield* wait(Promise.all(tasks));
  }
}
