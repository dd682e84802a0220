// The package has the same code as one file, which loads in 6 ms instead of 50.
module.exports = require('./host-require.cjs').requireInHost('chevrotain', '../../chevrotain.mjs');
