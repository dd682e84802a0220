/**
 * Leases that a restore has inserted. They are never live, and exist only so that the ephemeral rows that reference
 * them are removed by their foreign keys.
 *
 * A dump creates those foreign keys after it has loaded all rows. So a session that inserts leases holds an advisory
 * lock until it disconnects, and no loaded lease is deleted while the lock is held.
 */

/** The `table_id` of a loaded lease. Its old value could be the id of `coord.leases` in a new cluster too. */
export const LOADED_TABLE_ID = 0;
/** The key of the advisory lock: "coordlds" in ASCII. */
export const LOAD_LOCK_KEY = 0x636f_6f72_646c_6473n;

export const LOADED_LEASES_TRIGGER = `
  CREATE FUNCTION coord.leases_trigger() RETURNS trigger LANGUAGE plpgsql
  SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
  BEGIN
    PERFORM pg_advisory_lock_shared(${LOAD_LOCK_KEY});
    NEW.table_id := ${LOADED_TABLE_ID};
    NEW.ended := false;
    RETURN NEW;
  END $$;
  REVOKE EXECUTE ON FUNCTION coord.leases_trigger() FROM PUBLIC;
  CREATE TRIGGER leases_loaded BEFORE INSERT ON coord.leases FOR EACH ROW EXECUTE FUNCTION coord.leases_trigger();
  ALTER TABLE coord.leases ENABLE ALWAYS TRIGGER leases_loaded;
`;
