/** Gives the property tests a fixed seed, so that every run checks the same cases. `PROPERTY_SEED` selects others. */
import fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env['PROPERTY_SEED'] ?? 1) });
