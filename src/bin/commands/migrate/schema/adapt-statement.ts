/**
 * Rewrites the few statements of pg_dump that Quorate refuses although it can store their objects. The patterns rely on
 * pg_dump's fixed layout. Any other statement is passed on unchanged.
 */

/** Quorate has no `transaction_timeout` and one way to store tables. A statistics object has its table's owner. */
const IGNORED =
  /^SET (?:transaction_timeout|default_tablespace|default_table_access_method) |^ALTER STATISTICS .* OWNER TO /;

const NAME = String.raw`(?:"(?:[^"]|"")*"|[^\s".,()]+)`;
const CREATE_TABLE = new RegExp(String.raw`^CREATE (?:UNLOGGED )?TABLE (${NAME}\.${NAME}) `);
/** A table constraint of PostgreSQL 18 for an inherited column, with the text that separates it from its neighbors. */
const NOT_NULL = new RegExp(
  String.raw`([(,])\n    (?:CONSTRAINT ${NAME} )?NOT NULL (${NAME})(,?)(?=\n)`,
);

export function adaptStatement(statement: string): string[] {
  if (IGNORED.test(statement)) return [];
  const [, table] = CREATE_TABLE.exec(statement) ?? [];
  return table === undefined ? withoutMaintain(statement) : withSeparateNotNull(statement, table);
}

function withSeparateNotNull(statement: string, table: string): string[] {
  const match = NOT_NULL.exec(statement);
  if (match === null) return [statement];
  const [, before, column, after] = match;
  const rest = statement.replace(NOT_NULL, before === '(' ? '(' : (after ?? ''));
  return [
    ...withSeparateNotNull(rest, table),
    `ALTER TABLE ${table} ALTER ${column} SET NOT NULL;`,
  ];
}

/** Removes the privilege `MAINTAIN` of PostgreSQL 17. In Quorate, only the owner maintains a table. */
function withoutMaintain(statement: string): string[] {
  const [, head, list = '', tail] =
    /^((?:ALTER DEFAULT PRIVILEGES .*? )?(?:GRANT|REVOKE) )([A-Z,]+)( ON TABLES? .*)$/s.exec(
      statement,
    ) ?? [];
  if (head === undefined) return [statement];
  const privileges = list.split(',').filter((privilege) => privilege !== 'MAINTAIN');
  return privileges.length === 0 ? [] : [`${head}${privileges.join()}${tail}`];
}
