# Loaded by `sidekiq -r`, with the route as the name of its queue: the job, its producer and a counter. See trial.py.
require 'json'

ROUTE = Sidekiq.options[:queues].first
INTERVAL = Integer(ENV['INTERVAL_MS']) / 1000.0
HISTORY = File.open(ENV['HISTORY'], 'a')

def record(application, *words)
  HISTORY.syswrite("#{application}/#{ROUTE} #{words.join(' ')}\n")
end

def persist(application)
  yield
rescue Redis::BaseError, SystemCallError => e
  record(application, 'error', e.message[0, 120])
  sleep 0.1
  retry
end

def redis_options
  password = ENV['PASSWORD']
  nodes = JSON.parse(ENV['ROUTES'])[ROUTE].map { |host, port| { host: host, port: port, password: password } }
  return { url: "redis://#{nodes[0][:host]}:#{nodes[0][:port]}", password: password } unless ROUTE == 'sentinel'

  { url: 'redis://bulkhead', sentinels: nodes, role: :master, password: password }
end

class Job
  include Sidekiq::Worker

  def perform(job)
    record('sidekiq', 'run', job)
  end
end

# Its client does not resend, so that every attempt is recorded.
def produce
  pool = ConnectionPool.new(size: 1) { Redis.new(redis_options.merge(reconnect_attempts: 0)) }
  client = Sidekiq::Client.new(pool)
  (1..).each do |job|
    break if File.exist?(ENV['STOP'])

    persist('sidekiq') do
      record('sidekiq', 'sent', job)
      client.push('class' => Job, 'queue' => ROUTE, 'args' => [job])
    end
    record('sidekiq', 'accepted', job)
    sleep INTERVAL
  end
  sleep 0.1 until persist('sidekiq') { pool.with { |redis| redis.llen("queue:#{ROUTE}") } }.zero?
  record('sidekiq', 'drained')
end

def count
  redis = Redis.new(redis_options)
  loop do
    record('redis-rb', 'counted', persist('redis-rb') { redis.incr("redis-rb-#{ROUTE}") })
    sleep INTERVAL
  end
end

Redis.silence_deprecations = true
Redis.sadd_returns_boolean = false
Thread.abort_on_exception = true
Sidekiq.logger.level = Logger::WARN
Sidekiq.configure_server do |config|
  config.redis = redis_options
  config.on(:startup) do
    Thread.new { produce }
    Thread.new { count }
  end
end
