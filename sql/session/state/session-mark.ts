/**
 * The one rule for running statements again (TXN-25). A *rerun* is a statement restart, an automatic retry or a replay.
 * Each takes a `SessionMark` before the first run. It then either rewinds the session to that mark, or does not happen.
 *
 * The state that outlives a transaction's rollback is of two kinds. A `Rewindable` part is restored. Any other change
 * is reported to `Effects`, which prevents the rerun. `session-context.ts` makes the compiler ask which kind a new
 * member of the session is.
 */
import type { SequenceMark } from './sequence-state.ts';
import type { SettingsMark } from '../settings/settings.ts';
import type { EffectCounts } from './effects.ts';
import type { PortalsMark } from './session-portals.ts';
import type { RandomMark } from './session-random.ts';
import type { OpenObjectsMark } from '../large-objects/open-objects.ts';

export interface SessionMark {
  readonly effects: EffectCounts;
  readonly openObjects: OpenObjectsMark | undefined;
  readonly portals: PortalsMark;
  readonly random: RandomMark;
  readonly sequences: SequenceMark;
  readonly settings: SettingsMark;
}

export interface Rewindable<Mark> {
  mark(): Mark;
  /** Omitted if the part can always be rewound. */
  canRewind?(mark: Mark, rerun: Rerun): boolean;
  /** Restores the part. The mark may also be later than the current state, as when a failed replay is undone. */
  rewind(mark: Mark): void;
}

/** A replay is not among these, because its log is dropped as soon as anything prevents it. */
type Rerun = 'restart' | 'retry';
type Part = keyof SessionMark;

type Parts = { readonly [P in Part]: Rewindable<SessionMark[P]> };

export interface RewindableSession extends Parts {
  /** Most statements change no part, so they share the mark of an earlier one. */
  lastMark: SessionMark | undefined;
}

export function markSession(ctx: RewindableSession): SessionMark {
  const effects = ctx.effects.mark();
  const openObjects = ctx.openObjects.mark();
  const portals = ctx.portals.mark();
  const random = ctx.random.mark();
  const sequences = ctx.sequences.mark();
  const settings = ctx.settings.mark();
  const last = ctx.lastMark;
  const isSame =
    last?.effects === effects &&
    last.openObjects === openObjects &&
    last.portals === portals &&
    last.random === random &&
    last.sequences === sequences &&
    last.settings === settings;
  if (isSame) return last;
  const mark = { effects, openObjects, portals, random, sequences, settings };
  // A closed portal must not be kept alive.
  ctx.lastMark = portals.uses.length === 0 ? mark : undefined;
  return mark;
}

export function canRewindSession(ctx: RewindableSession, mark: SessionMark, rerun: Rerun): boolean {
  return partsOf(mark).every((part) => partOf(ctx, part).canRewind?.(mark[part], rerun) !== false);
}

export function rewindSession(ctx: RewindableSession, mark: SessionMark): void {
  for (const part of partsOf(mark)) partOf(ctx, part).rewind(mark[part]);
}

function partOf<P extends Part>(ctx: Parts, part: P): Rewindable<SessionMark[P]> {
  return ctx[part];
}

function partsOf(mark: SessionMark): Part[] {
  return Object.keys(mark) as Part[];
}
