/* job_queue.js PORT JOBS: adds jobs to a BullMQ queue without a hash tag, one by one, while a worker runs them. Prints the
 * seconds until the last one has completed. */
const { createRequire } = require('module');
const { Queue, Worker } = createRequire(process.env.JOB_QUEUE_MODULES)('bullmq');

const options = { connection: { host: '127.0.0.1', port: Number(process.argv[2]), maxRetriesPerRequest: null } };
const jobs = Number(process.argv[3]);

async function main() {
	const queue = new Queue('work', options);
	const worker = new Worker('work', async job => job.id, { ...options, concurrency: 10 });
	await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
	const start = performance.now();
	let completed = 0;
	worker.on('completed', () => {
		if (++completed < jobs)
			return;
		console.log((performance.now() - start) / 1000);
		process.exit(0);
	});
	for (let i = 0; i < jobs; i++)
		await queue.add('job', { i });
}

main();
