/**
 * Writes the notices of one retry unit. The unit's results stay in the output buffer so that a retry can withdraw them,
 * but its notices leave ahead of those results. A notice therefore never prevents a retry or a replay.
 *
 * A repeated run does not send a notice again if the client already has it at the same position. At the first
 * difference, a notice with SQLSTATE 40000 withdraws the remaining notices of the failed run (TXN-26).
 */
import type { Notice } from '../../../sql/errors/notice.ts';
import type { BackendEncoder, OutputSpan } from './backend-encoder.ts';

/** Limit on the notices that are kept for comparison. Later notices count as different in every run. */
const COMPARED_BYTES_MAX = 64 * 1024;

export class NoticeWriter {
  readonly #out: BackendEncoder;
  /** The first notices that were written and not withdrawn. */
  readonly #compared: string[] = [];
  #writtenBytes = 0;
  /** The number of notices that were written and not withdrawn. */
  #written = 0;
  /** The number of notices that the current run has raised. */
  #raised = 0;
  /** The severity of the last notice, which `client_min_messages` has allowed. */
  #severity: Notice['severity'] = 'NOTICE';
  #unsent: OutputSpan[] = [];
  unsentBytes = 0;

  constructor(out: BackendEncoder) {
    this.#out = out;
  }

  add(notice: Notice): void {
    const earlier = this.#compared[this.#raised];
    if (earlier === undefined || earlier !== JSON.stringify(notice)) {
      this.withdrawUnrepeated();
      this.#write(notice);
      this.#written++;
      this.#severity = notice.severity;
      if (this.#writtenBytes <= COMPARED_BYTES_MAX) this.#compared.push(JSON.stringify(notice));
    }
    this.#raised++;
  }

  beginRerun(): void {
    this.#raised = 0;
  }

  /** Withdraws the notices of earlier runs that the current run has not raised. */
  withdrawUnrepeated(): void {
    const count = this.#written - this.#raised;
    if (count === 0) return;
    this.#written = this.#raised;
    this.#compared.splice(this.#raised);
    this.#write({
      severity: this.#severity,
      sqlState: '40000',
      message: `ignore the last ${count} ${count === 1 ? 'notice' : 'notices'}: the statement was rolled back and retried`,
    });
  }

  /** Returns the positions of the notices that were written since the last call. */
  takeUnsent(): readonly OutputSpan[] {
    const unsent = this.#unsent;
    this.#unsent = [];
    this.unsentBytes = 0;
    return unsent;
  }

  #write(notice: Notice): void {
    const start = this.#out.mark();
    this.#out.report('N', notice);
    const end = this.#out.mark();
    this.#unsent.push({ start, end });
    this.unsentBytes += end - start;
    this.#writtenBytes += end - start;
  }
}
