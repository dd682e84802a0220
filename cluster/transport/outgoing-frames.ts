/**
 * The frames that a node is filling, one for each peer. A socket write costs more than most messages do, so a frame
 * leaves at the end of the event-loop iteration at the earliest. Its most urgent message decides when (`Urgency`).
 *
 * With many peers, few messages of one iteration have the same destination. So while more than `FEW_FRAMES` are waiting,
 * an iteration writes only the oldest one, and the node handles new input before it writes the next. Without input, that
 * takes microseconds. At a saturated node, requests have to queue anyway. They queue here, where they share frames.
 *
 * The stamp is taken when the frame is sent, not when its first message is added. The receiver forwards its HLC to the
 * stamp before it handles any message, so its HLC is at least what the sender's was when any of them was written.
 */
import { must } from '../../base/assert.ts';
import { ByteWriter } from '../../base/bytes.ts';
import type { Env } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { threshold } from '../../base/thresholds.ts';
import { appended } from '../../base/short-list.ts';

export const KIND_GENERATION = 8;
export const KIND_REVOCATION_MARK = 9;

/**
 * - `urgent`: many clients wait for the message. The frame leaves in this iteration.
 * - `prompt`: a client waits for the message.
 * - `idle`: no client is known to wait. The frame leaves in the first iteration that has no prompt one to write.
 * - `late`: no client can be waiting. The frame stays open even on an idle node.
 */
export type Urgency = 'urgent' | keyof typeof DELAY_MAX_MS;

/** A node of three has two peers, so only its late frames wait. */
const FEW_FRAMES = threshold('outgoing-frames.FEW_FRAMES', 2, 1);
/** A frame that has waited this long leaves at the end of the iteration, however many others do. */
const DELAY_MAX_MS = { prompt: 10, idle: 20, late: 50 };
/** A frame that reaches this size is sent at once, without waiting for the end of the event-loop iteration. */
const FRAME_BYTES_HIGH = threshold('outgoing-frames.FRAME_BYTES_HIGH', 1 << 20, 300);
const INITIAL_BYTES = threshold('outgoing-frames.INITIAL_BYTES', 4096, 16);
/** Space for the frame header: HLC, wall clock, epoch and sequence number, eight bytes each. */
const BLANK_STAMP = new Uint8Array(32);

interface FramePorts {
  /** Random id of this process. Within an epoch, the frames to each peer are numbered from 1. */
  readonly epoch: number;
  /** The shortcut `shared-frames`. Without it, all frames leave at the end of each iteration. */
  readonly mayDelay: boolean;
  readonly readHlc: () => Timestamp;
  readonly revocationMark?: (() => Timestamp) | undefined;
  readonly send: (to: NodeId, frame: Uint8Array) => void;
}

export interface Frame {
  readonly to: NodeId;
  out: ByteWriter;
  sentCount: number;
  /** The highest revocation mark that `out` contains, or 0. */
  revocationMark: number;
  /** Undefined while the frame is empty. An urgent frame is a prompt one whose deadline has passed. */
  urgency: Exclude<Urgency, 'urgent'> | undefined;
  /** The monotonic time at which the frame must leave. Infinity until it has been left out of an iteration. */
  deadlineMs: number;
}

export class OutgoingFrames {
  readonly #env: Env;
  readonly #ports: FramePorts;
  readonly #frames = new Map<NodeId, Frame>();
  /** The frames of each urgency, oldest first. `#idle` may list frames that have become prompt since. */
  #prompt: Frame[] = [];
  #idle: Frame[] = [];
  #isScheduled = false;
  #hasTimer = false;
  #generation = 0;

  constructor(env: Env, ports: FramePorts) {
    this.#env = env;
    this.#ports = ports;
  }

  /** Sets the acceptor generation that every later frame announces before its messages (CLOCK-3). */
  setGeneration(generation: number): void {
    this.flush();
    this.#generation = generation;
  }

  /** Begins a message. The caller must write the rest of it, and then call `end`. */
  begin(to: NodeId, kind: number): Frame {
    this.#env.counters.netMessagesSent++;
    let frame = this.#frames.get(to);
    if (frame === undefined) {
      frame = {
        to,
        out: new ByteWriter(INITIAL_BYTES.value),
        sentCount: 0,
        revocationMark: 0,
        urgency: undefined,
        deadlineMs: Infinity,
      };
      this.#frames.set(to, frame);
    }
    const { out } = frame;
    if (out.length === 0) {
      out.raw(BLANK_STAMP);
      frame.revocationMark = 0;
      if (this.#generation > 0) {
        out.u8(KIND_GENERATION);
        out.varint(this.#generation);
      }
    }
    // ACCESS-1: the receiver gets the sender's mark before any message that was written after the mark had risen.
    const mark = this.#ports.revocationMark?.() ?? 0;
    if (mark > frame.revocationMark) {
      frame.revocationMark = mark;
      out.u8(KIND_REVOCATION_MARK);
      out.f64(mark);
    }
    out.u8(kind);
    return frame;
  }

  end(frame: Frame, urgency: Urgency = 'prompt'): void {
    if (frame.out.length >= FRAME_BYTES_HIGH.value) {
      this.#sendEarly([frame]);
      return;
    }
    if (urgency === 'urgent') frame.deadlineMs = -Infinity;
    const before = frame.urgency;
    if (before === 'prompt' || before === urgency) return;
    const mayWait =
      urgency === 'late' || (urgency === 'idle' && this.#frames.size > FEW_FRAMES.value);
    if (!mayWait || !this.#ports.mayDelay) {
      frame.urgency = 'prompt';
      this.#prompt = appended(this.#prompt, frame);
    } else if (urgency === 'idle') {
      frame.urgency = 'idle';
      this.#idle.push(frame);
    } else {
      if (before === undefined) this.#keepOpen(frame);
      return;
    }
    if (!this.#isScheduled) this.#env.scheduler.deferLast(this.#sendDue);
    this.#isScheduled = true;
  }

  /** Sends all frames now. */
  flush(): void {
    this.#sendEarly([...this.#frames.values()]);
  }

  #sendEarly(frames: readonly Frame[]): void {
    this.#send(frames);
    this.#prompt = this.#prompt.filter(({ urgency }) => urgency === 'prompt');
    this.#idle = this.#idle.filter(isIdle);
  }

  #keepOpen(frame: Frame): void {
    frame.urgency = 'late';
    frame.deadlineMs = this.#env.clock.monotonicMs() + DELAY_MAX_MS.late;
    if (!this.#hasTimer) this.#env.scheduler.after(DELAY_MAX_MS.late, this.#endLate);
    this.#hasTimer = true;
  }

  /** Timers have a resolution of a millisecond, so a frame with less time left is due. */
  readonly #endLate = (): void => {
    const nowMs = this.#env.clock.monotonicMs();
    let nextMs = Infinity;
    for (const frame of this.#frames.values()) {
      if (frame.urgency !== 'late') continue;
      if (frame.deadlineMs < nowMs + 1) this.end(frame);
      else nextMs = Math.min(nextMs, frame.deadlineMs);
    }
    this.#hasTimer = nextMs < Infinity;
    if (this.#hasTimer) this.#env.scheduler.after(nextMs - nowMs, this.#endLate);
  };

  readonly #sendDue = (): void => {
    let due = this.#prompt;
    if (this.#idle.length > 0 || (due.length > FEW_FRAMES.value && this.#ports.mayDelay))
      due = this.#takeOldest();
    else this.#prompt = [];
    this.#isScheduled = this.#prompt.length + this.#idle.length > 0;
    if (this.#isScheduled) this.#env.scheduler.deferLast(this.#sendDue);
    this.#send(due);
  };

  /** Removes and returns the frames that leave in this iteration. */
  #takeOldest(): Frame[] {
    const idle = this.#idle.filter(isIdle);
    const nowMs = this.#env.clock.monotonicMs();
    const first = this.#prompt.length > 0 ? this.#prompt : idle;
    // Long work must not run ahead of any output.
    const due =
      this.#env.scheduler.runQueue?.hasLongWork(nowMs) === true
        ? this.#prompt.splice(0).concat(idle.splice(0))
        : first.splice(0, first.length > FEW_FRAMES.value ? 1 : FEW_FRAMES.value);
    const mayStay = (frame: Frame): boolean => {
      frame.deadlineMs = Math.min(frame.deadlineMs, nowMs + DELAY_MAX_MS[must(frame.urgency)]);
      if (frame.deadlineMs <= nowMs) due.push(frame);
      return frame.deadlineMs > nowMs;
    };
    this.#prompt = this.#prompt.filter(mayStay);
    this.#idle = idle.filter(mayStay);
    return due;
  }

  #send(frames: readonly Frame[]): void {
    const { clock, counters } = this.#env;
    const hlc = this.#ports.readHlc();
    const wallMs = clock.wallMs();
    for (let i = 0; i < frames.length; i++) {
      const frame = frames[i] as Frame;
      const { out } = frame;
      const { length } = out;
      if (length === 0) continue;
      frame.urgency = undefined;
      frame.deadlineMs = Infinity;
      out.setF64(0, hlc);
      out.setF64(8, wallMs);
      out.setF64(16, this.#ports.epoch);
      out.setF64(24, ++frame.sentCount);
      counters.netFramesSent++;
      counters.netBytesSent += length;
      // The buffer of a large frame is not used again, so it needs no copy.
      const isLarge = length > FRAME_BYTES_HIGH.value;
      const bytes = isLarge ? out.view() : out.copy();
      if (isLarge) frame.out = new ByteWriter(INITIAL_BYTES.value);
      else out.reset();
      this.#ports.send(frame.to, bytes);
    }
  }
}

function isIdle({ urgency }: Frame): boolean {
  return urgency === 'idle';
}
