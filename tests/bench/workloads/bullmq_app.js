/* A BullMQ producer and a worker. See Program in drivers.py. */
const { createInterface } = require('readline');
const { Queue, Worker } = require('bullmq');

const options = { connection: { host: '127.0.0.1', port: Number(process.env.PORT), maxRetriesPerRequest: null } };

async function main() {
	const queue = new Queue('mail', options);
	const worker = new Worker('mail', async () => {}, { ...options, concurrency: 10 });
	worker.on('completed', job => console.log(job.data.number));
	for await (const number of createInterface({ input: process.stdin }))
		await queue.add('job', { number }, { removeOnComplete: 100 });
	process.exit();
}

main();
