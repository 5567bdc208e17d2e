# Loaded by `sidekiq -r`: a job and its producer. See Program in drivers.py.
DONE = $stdout.dup
$stdout.reopen($stderr)

class Job
  include Sidekiq::Worker

  def perform(number)
    DONE.syswrite("#{number}\n")
  end
end

if Sidekiq::VERSION.to_i < 7
  Redis.silence_deprecations = true
  Redis.sadd_returns_boolean = false
end
Sidekiq.logger.level = Logger::WARN
Sidekiq.configure_server do |config|
  config.redis = { url: "redis://127.0.0.1:#{ENV.fetch('PORT')}" }
  config.on(:startup) do
    Thread.new do
      Thread.current.abort_on_exception = true
      $stdin.each_line { |line| Job.perform_async(Integer(line)) }
      exit!
    end
  end
end
