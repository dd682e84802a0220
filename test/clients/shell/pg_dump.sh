#!/bin/sh
# pg_dump, psql and pg_restore: dumps a schema with its rows, restores it and dumps it again. The dumps must match.
set -e
export PGOPTIONS='--client-min-messages=warning'
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT

# Omits the \restrict and \unrestrict lines, which contain a random key.
dump() {
  pg_dump "$1" | grep -v '^\\\(un\)\?restrict ' > "$2"
}

psql -qX -v ON_ERROR_STOP=1 -f shell/shop.sql "$1"
psql -qX -v ON_ERROR_STOP=1 -c "\\lo_import shell/shop.sql 'the schema'" "$1" > "$dir/output"
dump "$1" "$dir/first.sql"

psql -qX -c 'DROP SCHEMA public CASCADE; CREATE SCHEMA public' "$1"
unlink='SELECT lo_unlink(oid) FROM pg_largeobject_metadata'
test "$(psql -qXAt -c "$unlink" "$1")" = 1
psql -qX -v ON_ERROR_STOP=1 -f "$dir/first.sql" "$1" > "$dir/output"
dump "$1" "$dir/second.sql"
diff "$dir/first.sql" "$dir/second.sql"

pg_dump -Fc "$1" > "$dir/archive"
pg_restore --clean --if-exists -d "$1" "$dir/archive"
dump "$1" "$dir/third.sql"
diff "$dir/first.sql" "$dir/third.sql"

pg_dump -j2 -Fd -f "$dir/parallel" "$1"
pg_restore --clean --if-exists -d "$1" "$dir/parallel"
dump "$1" "$dir/fourth.sql"
diff "$dir/first.sql" "$dir/fourth.sql"
test "$(psql -qXAt -c 'SELECT count(*) FROM debtor' "$1")" = 2
test "$(psql -qXAt -c "$unlink" "$1")" = 1

# A dump sets fenced_by before it loads the rows. PostgreSQL does not have the extension.
test -n "$(psql -qXAt -c "SELECT 1 FROM pg_available_extensions WHERE name = 'coord'" "$1")" || exit 0
psql -qX -c "CREATE EXTENSION coord; CREATE TABLE fenced AS SELECT 1 AS id;
  ALTER TABLE fenced ADD PRIMARY KEY (id), SET (fenced_by = 'billing')" "$1"
pg_dump -Fc -t fenced "$1" > "$dir/fenced"
pg_restore -j2 --clean -d "$1" "$dir/fenced"
test "$(psql -qXAt -c "SELECT id, reloptions FROM fenced, pg_class WHERE relname = 'fenced'" "$1")" = '1|{fenced_by=billing}'
psql -qX -c 'DROP TABLE fenced; DROP EXTENSION coord' "$1"

# A dump keeps counters, outcomes, permanent keys and changed privileges. Ephemeral rows must not break their keys.
psql -qX -v ON_ERROR_STOP=1 "$1" > "$dir/output" <<'SQL'
DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE EXTENSION coord;
REVOKE SELECT ON coord.counters FROM PUBLIC;
CREATE TABLE member (n bigint DEFAULT coord.next('member'), lease bigint REFERENCES coord.leases ON DELETE CASCADE);
INSERT INTO member (lease) VALUES (coord.grant_lease('1 h')), (NULL);
INSERT INTO coord.kv (key, value, lease) SELECT convert_to(n::text, 'UTF8'), '', lease FROM member;
SELECT coord.name_transaction('dumped');
SQL
pg_dump -Fc "$1" > "$dir/coord"
pg_restore -j2 --clean --exit-on-error -d "$1" "$dir/coord"
test "$(psql -qXAt -c "SELECT coord.next('member'), coord.transaction_outcome('dumped'), count(*),
  has_table_privilege('public', 'coord.counters', 'SELECT') FROM coord.kv" "$1")" = '3|committed|1|f'
psql -qX -c 'DROP TABLE member; DROP EXTENSION coord' "$1"
