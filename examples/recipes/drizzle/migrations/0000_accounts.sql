CREATE TABLE "accounts" (
  "name" text PRIMARY KEY NOT NULL,
  "balance" integer NOT NULL
);
