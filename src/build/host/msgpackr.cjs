module.exports = require('./host-require.cjs').requireInHost('msgpackr');
