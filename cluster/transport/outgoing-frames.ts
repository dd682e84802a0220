/**
 * The frames that a node is filling, one for each peer. A socket write costs more than most messages do, so a frame
 * leaves only at the end of the event-loop iteration. If no client waits for any of its messages, it stays open for the
 * next message that one does wait for, up to `DELAY_MAX_MS`.
 *
 * The stamp is taken when the frame is sent, not when its first message is added. The receiver forwards its HLC to the
 * stamp before it handles any message, so its HLC is at least what the sender's was when any of them was written.
 */
import { ByteWriter } from '../../base/bytes.ts';
import type { Env } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';

export const KIND_GENERATION = 8;

const DELAY_MAX_MS = 50;
/** A frame that reaches this size is sent at once, without waiting for the end of the event-loop iteration. */
const FRAME_BYTES_HIGH = 1 << 20;
const INITIAL_BYTES = 4096;
/** Space for the frame header: HLC, wall clock, epoch and sequence number, eight bytes each. */
const BLANK_STAMP = new Uint8Array(32);

interface FramePorts {
  /** Random id of this process. Within an epoch, the frames to each peer are numbered from 1. */
  readonly epoch: number;
  readonly readHlc: () => Timestamp;
  readonly send: (to: NodeId, frame: Uint8Array) => void;
}

export interface Frame {
  readonly to: NodeId;
  out: ByteWriter;
  sentCount: number;
  /** Whether the frame leaves at the end of this iteration. */
  isDue: boolean;
}

export class OutgoingFrames {
  readonly #env: Env;
  readonly #ports: FramePorts;
  readonly #frames = new Map<NodeId, Frame>();
  #due: Frame[] = [];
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
      frame = { to, out: new ByteWriter(INITIAL_BYTES), sentCount: 0, isDue: false };
      this.#frames.set(to, frame);
    }
    const { out } = frame;
    if (out.length === 0) {
      out.raw(BLANK_STAMP);
      if (this.#generation > 0) {
        out.u8(KIND_GENERATION);
        out.varint(this.#generation);
      }
    }
    out.u8(kind);
    return frame;
  }

  end(frame: Frame, mayDelay = false): void {
    if (frame.out.length >= FRAME_BYTES_HIGH) this.#send([frame]);
    else if (frame.isDue) return;
    else if (mayDelay) this.#limitDelay();
    else {
      frame.isDue = true;
      if (this.#due.push(frame) === 1) this.#env.scheduler.deferLast(this.#sendDue);
    }
  }

  /** Sends all frames now. */
  flush(): void {
    this.#send([...this.#frames.values()]);
  }

  #limitDelay(): void {
    if (this.#hasTimer) return;
    this.#hasTimer = true;
    this.#env.scheduler.after(DELAY_MAX_MS, () => {
      this.#hasTimer = false;
      for (const frame of this.#frames.values()) if (frame.out.length > 0) this.end(frame);
    });
  }

  readonly #sendDue = (): void => {
    const frames = this.#due;
    this.#due = [];
    for (const frame of frames) frame.isDue = false;
    this.#send(frames);
  };

  #send(frames: readonly Frame[]): void {
    const { clock, counters } = this.#env;
    const hlc = this.#ports.readHlc();
    const wallMs = clock.wallMs();
    for (const frame of frames) {
      const { out } = frame;
      const { length } = out;
      if (length === 0) continue;
      out.setF64(0, hlc);
      out.setF64(8, wallMs);
      out.setF64(16, this.#ports.epoch);
      out.setF64(24, ++frame.sentCount);
      counters.netFramesSent++;
      counters.netBytesSent += length;
      // The buffer of a large frame is not used again, so it needs no copy.
      const isLarge = length > FRAME_BYTES_HIGH;
      const bytes = isLarge ? out.view() : out.copy();
      if (isLarge) frame.out = new ByteWriter(INITIAL_BYTES);
      else out.reset();
      this.#ports.send(frame.to, bytes);
    }
  }
}
