/**
 * Admits the long messages of all connections, in the order of their headers. A message gets its memory before its body
 * is read. Otherwise many uploads would begin at once, crowd each other out, and all fail.
 *
 * Uploads together get only a share of the SQL budget, because decoding and running one takes several times its size.
 */
import type { Env, Timer } from '../../../../base/env/env.ts';
import { threshold } from '../../../../base/thresholds.ts';
import type { BufferMemory } from '../../../../sql/session/session-api.ts';

/** A longer message is charged only this much, and so runs alone. The heap gauge guards its real size. */
const UPLOADS_FRACTION = 1 / 6;
/** Short messages may fill the uploads up to this fraction. */
const ALL_FRACTION = 1 / 3;
/** A message of at most this size may overtake longer ones, and does not count toward their share. */
const SHORT_BYTES = threshold('upload-queue.SHORT_BYTES', 1 << 20, 64);
/** A message that has waited for this long is refused. */
const WAIT_MAX_MS = 30_000;
/** While others wait, an admitted message is refused if none of its bytes arrive for this long. */
const SILENCE_MAX_MS = 5000;
/** Statements release memory without notice, so the queue checks at this interval. */
const CHECK_MS = 100;

export interface Upload {
  readonly bytes: number;
  readonly memory: BufferMemory;
  /** Returns the bytes that have yet to arrive. */
  missingBytes(): number;
  /** Called unless the upload is admitted at once. It can be refused after it has been admitted. */
  onDecided(isAdmitted: boolean): void;
}

interface QueueEnv {
  readonly clock: Pick<Env['clock'], 'monotonicMs'>;
  readonly scheduler: Pick<Env['scheduler'], 'after'>;
}

interface Admission {
  readonly chargedBytes: number;
  readonly sharedBytes: number;
  missingBytes: number;
  heardMs: number;
}

export class UploadQueue {
  readonly #env: QueueEnv;
  /** With their times of arrival. Each connection has at most one upload. */
  readonly #waiting = new Map<Upload, number>();
  readonly #admitted = new Map<Upload, Admission>();
  #sharedBytes = 0;
  #chargedBytes = 0;
  #timer: Timer | undefined;

  constructor(env: QueueEnv) {
    this.#env = env;
  }

  /** Returns whether the upload is admitted at once. In either case, the caller must `leave` later. */
  enter(upload: Upload): boolean {
    const mayPass = this.#waiting.size === 0 || upload.bytes <= SHORT_BYTES.value;
    if (mayPass && this.#tryAdmit(upload)) return true;
    this.#waiting.set(upload, this.#env.clock.monotonicMs());
    this.#checkLater();
    return false;
  }

  leave(upload: Upload): void {
    this.#remove(upload);
    this.#admitWaiting();
  }

  #remove(upload: Upload): void {
    const admission = this.#admitted.get(upload);
    this.#waiting.delete(upload);
    if (admission === undefined) return;
    this.#admitted.delete(upload);
    this.#sharedBytes -= admission.sharedBytes;
    this.#chargedBytes -= admission.chargedBytes;
    upload.memory.giveBack(admission.chargedBytes);
  }

  #tryAdmit(upload: Upload): boolean {
    const { bytes, memory } = upload;
    const shareBytes = memory.node.bytesMax * UPLOADS_FRACTION;
    const chargedBytes = Math.min(bytes, Math.floor(shareBytes));
    const sharedBytes = bytes > SHORT_BYTES.value ? chargedBytes : 0;
    if (this.#sharedBytes + sharedBytes > shareBytes) return false;
    if (this.#chargedBytes + chargedBytes > memory.node.bytesMax * ALL_FRACTION) return false;
    // The rest of the budget is for running the messages.
    const isCrowded = this.#admitted.size > 0 && memory.node.freeBytes < chargedBytes + shareBytes;
    if (isCrowded || !memory.take(chargedBytes)) return false;
    this.#sharedBytes += sharedBytes;
    this.#chargedBytes += chargedBytes;
    const [missingBytes, heardMs] = [upload.missingBytes(), this.#env.clock.monotonicMs()];
    this.#admitted.set(upload, { chargedBytes, sharedBytes, missingBytes, heardMs });
    return true;
  }

  #admitWaiting(): void {
    for (const upload of this.#waiting.keys()) {
      if (!this.#tryAdmit(upload)) return;
      this.#waiting.delete(upload);
      upload.onDecided(true);
    }
  }

  #checkLater(): void {
    if (this.#waiting.size === 0) return;
    this.#timer ??= this.#env.scheduler.after(CHECK_MS, () => {
      this.#timer = undefined;
      this.#refuseOverdue(this.#env.clock.monotonicMs());
      this.#admitWaiting();
      this.#checkLater();
    });
  }

  #refuseOverdue(nowMs: number): void {
    if (this.#waiting.size === 0) return;
    for (const [upload, admission] of this.#admitted) {
      const missingBytes = upload.missingBytes();
      if (missingBytes < admission.missingBytes) admission.heardMs = nowMs;
      admission.missingBytes = missingBytes;
      if (missingBytes > 0 && nowMs - admission.heardMs >= SILENCE_MAX_MS) this.#refuse(upload);
    }
    for (const [upload, sinceMs] of this.#waiting) {
      if (nowMs - sinceMs < WAIT_MAX_MS) return;
      this.#refuse(upload);
    }
  }

  #refuse(upload: Upload): void {
    this.#remove(upload);
    upload.onDecided(false);
  }
}
