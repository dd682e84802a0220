/**
 * Groups keys and spans by range, and follows splits and merges. The router's descriptors may be stale. A leader then
 * replies `moved`, which updates them, and only the items of that request are grouped and sent again.
 *
 * A commit does not use `byRange`, because a prepare must not be sent twice (TXN-11). It starts a new attempt instead,
 * and a seal takes a new step.
 */
import { must } from '../../../base/assert.ts';
import type { Env } from '../../../base/env/env.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { FilteredRead } from '../../../base/kv/read-filter.ts';
import { filteredWithin } from '../../../base/kv/read-filter.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { allEnded, eachMaybe, thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import { spanContains } from '../../../base/span.ts';
import { appended } from '../../../base/short-list.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { DescribeReply, RangeReply } from '../../protocol/replies.ts';
import type { RangeRouter } from './range-router.ts';
import type { SendOptions } from './range-sender.ts';
import { sessionWait } from '../../../base/waits.ts';
import { threshold } from '../../../base/thresholds.ts';

/** How often one item is routed again. Each `moved` reply has brought a newer descriptor, so no pause is needed. */
const MOVES_MAX = 200;
const LOOKUP_PAUSE_MS = 10;
/** The ranges that one read asks at once. It bounds the replies that are in flight. */
export const PARALLEL_RANGES_MAX = threshold('by-range.PARALLEL_RANGES_MAX', 32, 1);

export const MOVED_TOO_OFTEN = 'ranges were split, merged or moved too often during the request';

export function requireFewMoves(moves: number): void {
  if (moves > MOVES_MAX) throw new KvError('unavailable', MOVED_TOO_OFTEN);
}

/** Calls `add` for each range that the item touches, with the part of the item that lies there. */
export type Place<Item> = (
  router: RangeRouter,
  item: Item,
  add: (range: RangeDescriptor, part: Item) => void,
) => void;

export const placeKey: Place<Key> = (router, key, add) => add(router.find(key), key);

export function placeByKey<Item extends { readonly key: Key }>(
  router: RangeRouter,
  item: Item,
  add: (range: RangeDescriptor, part: Item) => void,
): void {
  add(router.find(item.key), item);
}

/** Places a span or an existence check. Each part keeps the span's filter. */
export const placeSpan: Place<FilteredRead> = (router, span, add) => {
  const first = router.find(span.start);
  if (span.end <= first.end) add(first, span);
  else for (const range of router.covering(span)) add(range, must(filteredWithin(span, range)));
};

export interface RangeGroup<Item> {
  readonly range: RangeDescriptor;
  items: Item[];
}

/** The ranges are in the order of their first items. */
export function groupByRange<Item>(
  router: RangeRouter,
  items: Iterable<Item>,
  place: Place<Item>,
): RangeGroup<Item>[] {
  let groups: RangeGroup<Item>[] = [];
  /** All groups but the first, which is usually the only one. */
  let others: Map<RangeDescriptor, RangeGroup<Item>> | undefined;
  const add = (range: RangeDescriptor, part: Item): void => {
    const known = groups[0]?.range === range ? groups[0] : others?.get(range);
    if (known !== undefined) {
      known.items = appended(known.items, part);
      return;
    }
    const group = { range, items: [part] };
    if (groups.length > 0) (others ??= new Map()).set(range, group);
    groups = appended(groups, group);
  };
  for (const item of items) place(router, item, add);
  return groups;
}

/**
 * Calls `visit` for each range with its items. It must return false if the reply was `moved`. `width` ranges are
 * visited at once. Requests that queue for locks need a width of 1.
 */
export function byRange<Item>(
  router: RangeRouter,
  items: Iterable<Item>,
  place: Place<Item>,
  visit: (range: RangeDescriptor, here: readonly Item[]) => MaybePromise<boolean>,
  width = 1,
  moves = 0,
): MaybePromise<void> {
  requireFewMoves(moves);
  const groups = groupByRange(router, items, place);
  const run = ({ range, items: here }: RangeGroup<Item>): MaybePromise<void> =>
    thenMaybe(visit(range, here), (isDone) =>
      isDone ? undefined : byRange(router, here, place, visit, width, moves + 1),
    );
  if (width === 1 || groups.length <= 1) return eachMaybe(groups, run);
  return (async () => {
    while (groups.length > 0)
      await allEnded(groups.splice(0, width).map(async (each) => run(each)));
  })();
}

/** Calls `send` with the range of one key. It must return undefined if the reply was `moved`. */
export function atKey<Result>(
  router: RangeRouter,
  key: Key,
  send: (range: RangeDescriptor) => MaybePromise<Result | undefined>,
): MaybePromise<Result> {
  let result: Result | undefined;
  const visit = (range: RangeDescriptor): MaybePromise<boolean> =>
    thenMaybe(send(range), (sent) => (result = sent) !== undefined);
  return thenMaybe(byRange(router, [key], placeKey, visit), () => must(result));
}

export function unlessMoved(reply: RangeReply): RangeReply | undefined {
  return reply.kind === 'moved' ? undefined : reply;
}

/** Asks the leader of a key's range for its descriptor, and caches that. */
export async function describeAt(
  { router, env }: { readonly router: RangeRouter; readonly env: Env },
  key: Key,
  options: SendOptions,
): Promise<DescribeReply> {
  return atKey(router, key, async (range) => {
    const reply = await router.send(range, { kind: 'describe' }, options);
    if (reply.kind !== 'described') return undefined;
    router.learn([reply.descriptor, ...reply.neighbours]);
    if (spanContains(reply.descriptor, key)) return reply;
    // A neighbor has answered. The router is looking for the right range in the background.
    await sessionWait(options.cancellation, 'leader wait', env.scheduler.sleep(LOOKUP_PAUSE_MS));
    return undefined;
  });
}

/** Like `groupByRange` for items with one key. These usually lie in one range, which then needs a single lookup. */
export function groupByKey<Item extends { readonly key: Key }>(
  router: RangeRouter,
  items: readonly Item[],
): readonly Readonly<{ range: RangeDescriptor; items: readonly Item[] }>[] {
  if (items[0] === undefined) return [];
  const range = router.find(items[0].key);
  for (let i = 0; i < items.length; i++) {
    const { key } = items[i] as Item;
    if (key < range.start || key >= range.end) return groupByRange(router, items, placeByKey);
  }
  return [{ range, items }];
}
