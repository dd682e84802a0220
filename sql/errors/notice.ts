/** A message to the client that is not an error. */

export interface Notice {
  readonly severity: 'DEBUG' | 'LOG' | 'NOTICE' | 'WARNING' | 'INFO';
  readonly sqlState: string;
  readonly message: string;
  readonly detail?: string | undefined;
  readonly hint?: string | undefined;
}
