// The application's schema. `drizzle-kit generate` derives the folder `migrations` from it.
import { integer, pgTable, text } from 'drizzle-orm/pg-core';

export const accounts = pgTable('accounts', {
  name: text().primaryKey(),
  balance: integer().notNull(),
});
