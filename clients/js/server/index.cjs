// What require() gets in place of index.js.
try {
  module.exports = require('./index.js');
} catch {
  module.exports = require('../commonjs.cjs')(module, './index.js');
}
