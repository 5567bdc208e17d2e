/* handover_client.js PORT: checked load through ioredis, which may not reconnect. Prints a line after every 100 rounds,
 * and stops at the end of standard input. Any error or wrong reply ends it with a status other than 0. */
const assert = require('assert');
const { createRequire } = require('module');
const Redis = createRequire(process.env.NODE_MODULES)('ioredis');

function connect() {
	const client = new Redis({ host: '127.0.0.1', port: Number(process.argv[2]), db: 3, retryStrategy: null });
	client.on('end', () => assert.fail('a connection was closed'));
	return client;
}

async function main() {
	const [writer, popper, subscriber] = [connect(), connect(), connect()];
	let isDone = false, heard = 0;
	process.stdin.on('end', () => { isDone = true; }).resume();
	subscriber.on('message', (channel, text) => assert.strictEqual(Number(text), ++heard));
	await subscriber.subscribe('js');
	let n = 0;
	while (!isDone) {
		n++;
		const popped = popper.blpop('js:a', 'js:b', 0);
		const replies = await writer.multi().incr('js:n').publish('js', n).rpush('js:b', n).exec();
		assert.deepStrictEqual(replies, [[null, n], [null, 1], [null, 1]]);
		assert.deepStrictEqual(await popped, ['js:b', String(n)]);
		if (n % 100 === 0)
			console.log(n);
	}
	while (heard < n)
		await subscriber.ping();
	process.exit(0);
}

main();
