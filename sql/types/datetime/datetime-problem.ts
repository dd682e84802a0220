/**
 * The internal error of the date, time and interval parsers. The caller knows the type and the whole input, and
 * converts it to an SQL error.
 */
export type DatetimeErrorKind =
  | 'invalid'
  | 'out of range'
  /** The month or day is out of range, possibly because DateStyle has them in the other order. */
  | 'perhaps another order'
  | 'zone out of range';

export class DatetimeParseError extends Error {
  readonly kind: DatetimeErrorKind;

  constructor(kind: DatetimeErrorKind) {
    super(kind);
    this.kind = kind;
  }
}
