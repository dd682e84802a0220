/** The error for a rejected membership change. The message gives the reason, and the hint suggests what to do. */
import { QuorateError } from '../errors.ts';

export class MembershipError extends QuorateError<'no_such_node' | 'refused'> {
  override readonly name = 'MembershipError';
  readonly hint: string;

  constructor(code: 'no_such_node' | 'refused', message: string, hint: string) {
    super(code, message);
    this.hint = hint;
  }
}
