// Loaded into npm by a deploy. npm chooses versions, and skips optional packages, by the version of Node.js that runs it.
// This makes it use the version that will run the function.
'use strict';

Object.defineProperty(process, 'version', { value: `v${process.env.YUNBASE_NODE_VERSION}` });
