/** The error thrown for a failed statement or connection. Its fields have the same names as in the `pg` driver. */

type Fields = Partial<Pick<DatabaseError, (typeof FIELDS)[number]>>;

const FIELDS = [
  'severity',
  'detail',
  'hint',
  'position',
  'internalPosition',
  'internalQuery',
  'where',
  'schema',
  'table',
  'column',
  'dataType',
  'constraint',
  'file',
  'line',
  'routine',
] as const;

export class DatabaseError extends Error {
  override readonly name = 'DatabaseError';
  /** The SQLSTATE, such as `'23505'`. */
  readonly code: string;
  /** `'ERROR'`, or `'FATAL'` if the session has ended. */
  readonly severity?: string | undefined = 'ERROR';
  declare readonly detail?: string | undefined;
  declare readonly hint?: string | undefined;
  declare readonly position?: string | undefined;
  declare readonly internalPosition?: string | undefined;
  declare readonly internalQuery?: string | undefined;
  declare readonly where?: string | undefined;
  declare readonly schema?: string | undefined;
  declare readonly table?: string | undefined;
  declare readonly column?: string | undefined;
  declare readonly dataType?: string | undefined;
  declare readonly constraint?: string | undefined;
  declare readonly file?: string | undefined;
  declare readonly line?: string | undefined;
  declare readonly routine?: string | undefined;

  constructor(code: string, message: string, fields: Fields = {}) {
    super(message);
    this.code = code;
    for (const name of FIELDS) {
      if (fields[name] !== undefined) Object.assign(this, { [name]: fields[name] });
    }
  }
}
