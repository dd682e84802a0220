// The application's table types and migrations. A `FileMigrationProvider` works in the same way.
import type { MigrationProvider } from 'kysely';

export interface Database {
  accounts: { name: string; balance: number };
}

export const provider: MigrationProvider = {
  getMigrations: async () => ({
    '0001_accounts': {
      up: (db) =>
        db.schema
          .createTable('accounts')
          .addColumn('name', 'text', (column) => column.primaryKey())
          .addColumn('balance', 'integer', (column) => column.notNull())
          .execute(),
    },
  }),
};
