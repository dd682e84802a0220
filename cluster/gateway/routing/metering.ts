/**
 * Charges range requests and their replies to a statement's `Meter`, which counts requests, bytes, round trips and lock
 * waits.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import { sizeOfPart } from '../../../base/packed-rows.ts';
import type { Clock } from '../../../base/env/env.ts';
import type { Meter, Usage } from '../../../base/meter.ts';
import type { RangeRequest } from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';

interface Sent extends Pick<RangeRequest, 'kind' | 'rangeId'> {
  readonly isRemote: boolean;
}

/**
 * Counts a request, and returns a function that counts its reply. The reply is charged to the operators that sent the
 * request, even if others are running by then.
 */
export function meterRequest(
  meter: Meter,
  clock: Clock,
  { kind, rangeId, isRemote }: Sent,
): (reply: RangeReply, ofRange?: number) => void {
  const charged = [meter.total, ...meter.charged];
  const sentMs = clock.monotonicMs();
  for (const usage of charged) {
    usage.requests++;
    if (isRemote) usage.remoteRequests++;
  }
  return (reply, ofRange = rangeId) => {
    if (reply.kind === 'moved') return;
    const bytes = bytesOf(reply);
    for (const usage of charged) {
      usage.ranges.add(ofRange);
      usage.readRows += rowsOf(reply);
      usage.readBytes += bytes;
      if (isRemote) usage.movedBytes += bytes;
    }
    const isStaged = kind === 'stage' && reply.kind === 'done';
    const isVote = reply.kind === 'prepared' || reply.kind === 'committed';
    if (isStaged || isVote || reply.kind === 'early') meter.syncs++;
    if (reply.kind === 'locked' && reply.hasWaited) {
      meter.lockWaits++;
      meter.lockWaitMs += clock.monotonicMs() - sentMs;
    }
  };
}

/** Waits for one step of a distributed scan, and charges its request and bytes to the operators in `charged`. */
export async function meterStep<T extends { bytes: Uint8Array; readBytes: number }>(
  meter: Meter | undefined,
  charged: readonly Usage[],
  { rangeId, isRemote }: Omit<Sent, 'kind'>,
  asked: Promise<T | null>,
): Promise<T | null> {
  const answer = await (isRemote ? meterRound(meter, asked) : asked);
  for (const usage of meter === undefined ? charged : [meter.total, ...charged]) {
    usage.ranges.add(rangeId);
    usage.requests++;
    usage.readBytes += answer?.readBytes ?? 0;
    if (!isRemote) continue;
    usage.remoteRequests++;
    usage.movedBytes += answer?.bytes.length ?? 0;
  }
  return answer;
}

/** Counts a network round trip if `answer` is not available synchronously. `purpose` marks it as a clock round. */
export function meterRound<T>(
  meter: Meter | undefined,
  answer: MaybePromise<T>,
  purpose?: 'gather' | 'publish',
): MaybePromise<T> {
  if (purpose !== undefined) meter?.trace?.watch({ name: 'clock round', detail: purpose }, answer);
  return meter !== undefined && isPromise(answer) ? meter.roundTrip(answer) : answer;
}

function rowsOf(reply: RangeReply): number {
  switch (reply.kind) {
    case 'values':
      return reply.values.filter((value) => value !== undefined).length;
    case 'locked':
      return reply.rows.filter(({ value }) => value !== undefined).length;
    case 'rows':
      return reply.rows.length;
    case 'packed':
      return reply.parts.reduce((sum, { from, to }) => sum + to - from, 0);
    default:
      return 0;
  }
}

function bytesOf(reply: RangeReply): number {
  switch (reply.kind) {
    case 'values':
      return reply.values.reduce((sum, value) => sum + (value?.length ?? 0), 0);
    case 'locked':
      return reply.rows.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
    case 'rows':
      return reply.rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    case 'packed':
      return reply.parts.reduce((sum, part) => sum + sizeOfPart(part), 0);
    default:
      return 0;
  }
}
