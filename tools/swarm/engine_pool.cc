#include "tools/swarm/engine_pool.h"

#include <pthread.h>
#include <sched.h>

#include <system_error>

#include "io/clock.h"
#include "io/open.h"

namespace starling::agent::swarm {
namespace {

// Pins the thread to a core, best effort. On failure the thread stays unpinned.
void bind_to_core(std::thread& thread, unsigned number) {
  cpu_set_t allowed;
  CPU_ZERO(&allowed);
  if (::sched_getaffinity(0, sizeof allowed, &allowed) != 0) return;
  const auto cores = static_cast<unsigned>(CPU_COUNT(&allowed));
  if (cores == 0) return;
  unsigned requested = number % cores;
  for (unsigned core = 0; core < CPU_SETSIZE; ++core) {
    if (!CPU_ISSET(core, &allowed) || requested-- > 0) continue;
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(core, &one);
    ::pthread_setaffinity_np(thread.native_handle(), sizeof one, &one);
    return;
  }
}

// Returns the factory for the engines' transports. The transports keep their shared state alive.
io::TransportFactory transport_factory(const SwarmOptions& options) {
  if (options.transport == SwarmTransport::memory) return io::open_memory_network();
  return [](const io::TransportOptions& requested)
             -> std::expected<std::unique_ptr<io::Transport>, std::string> {
    auto opened = io::open_transport(requested);
    if (!opened) return std::unexpected(std::move(opened.error()));
    return std::move(opened->transport);
  };
}

}  // namespace

std::expected<std::unique_ptr<EnginePool>, std::string> EnginePool::create(
    const SwarmOptions& options, const SwimOptions& swim, const SerfOptions& serf, unsigned threads,
    const Population& population) {
  std::unique_ptr<EnginePool> pool(new EnginePool);
  pool->thread_count_ = std::min(threads, options.engines);
  const io::TransportFactory opener = transport_factory(options);
  const Instant start = io::MonotonicClock::now();
  for (std::uint32_t index = 0; index < options.engines; ++index) {
    const auto fail = [&](const std::string& why) {
      return std::unexpected("engine " + std::to_string(index) + ": " + why);
    };
    const EngineOptions engine = engine_options(options, swim, serf, index);
    auto transport = opener(transport_options(options, engine));
    if (!transport) return fail(transport.error());
    pool->transport_name_ = (*transport)->name();
    auto cut = std::make_unique<FaultyTransport>(
        std::move(*transport), pool->faults_,
        FaultyTransport::Options{.engine = index, .seed = engine.seed ^ 0x6375'7473});
    auto made = SwarmEngine::create(engine, std::move(cut), population, index, start);
    if (!made) return fail(made.error());
    pool->engines_.push_back(std::move(*made));
  }
  return pool;
}

std::optional<std::string> EnginePool::start() {
  stop_.store(false, std::memory_order_relaxed);
  for (unsigned number = 0; number < thread_count_; ++number) {
    try {
      threads_.emplace_back([this, number] { run(number); });
    } catch (const std::system_error& error) {
      stop();
      return "thread " + std::to_string(number) + ": " + error.what();
    }
    ::pthread_setname_np(threads_.back().native_handle(), "swarm");
    bind_to_core(threads_.back(), number);
  }
  return std::nullopt;
}

void EnginePool::stop() {
  // Pairs with the load in run().
  stop_.store(true, std::memory_order_release);
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

void EnginePool::simulate_starvation(Duration worked, Duration& owed) {
  // The time slice of a typical scheduler.
  constexpr Duration slice = std::chrono::milliseconds(4);
  const double share = starved_share_.load(std::memory_order_relaxed);
  if (share <= 0) return;
  owed += Duration(
      static_cast<Duration::rep>(static_cast<double>(worked.count()) * share / (1 - share)));
  if (owed < slice) return;
  const Instant began = io::MonotonicClock::now();
  std::this_thread::sleep_for(owed);
  const Duration slept = io::MonotonicClock::now() - began;
  owed -= slept;  // oversleeping shortens the next sleep
  starved_for_.fetch_add(slept.count(), std::memory_order_relaxed);
}

void EnginePool::run(unsigned number) {
  Duration owed{};
  while (!stop_.load(std::memory_order_acquire)) {
    const Instant began = io::MonotonicClock::now();
    bool busy = false;
    for (std::uint32_t i = number; i < size(); i += thread_count_) {
      const Instant poll_began = io::MonotonicClock::now();
      busy = engines_[i]->poll(poll_began).busy || busy;
      simulate_starvation(io::MonotonicClock::now() - poll_began, owed);
    }
    if (busy) continue;
    const Duration left = rest - (io::MonotonicClock::now() - began);
    if (left > Duration::zero()) std::this_thread::sleep_for(left);
  }
}

}  // namespace starling::agent::swarm
