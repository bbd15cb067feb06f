#include "agent/status/path_query.h"

#include <algorithm>
#include <utility>

#include "agent/base/random_seed.h"

namespace starling::agent {
namespace {

// Requests are repeated, because the network is often lossy when an operator asks.
constexpr Duration path_request_interval = std::chrono::milliseconds(250);

bool has_all_reports(const std::vector<ObserverPath>& paths) {
  return std::ranges::all_of(paths,
                             [](const ObserverPath& path) { return path.report.has_value(); });
}

}  // namespace

PathQuery::PathQuery(EngineRunner& engine, DirectDispatcher& dispatcher, Duration timeout)
    : engine_(engine), dispatcher_(dispatcher), timeout_(timeout) {
  dispatcher_.read({DirectMessageKind::path_report},
                   [this](const ReplyTo&, Bytes message) { on_report(message); });
}

PathQuery::~PathQuery() {
  for (const Open& query : open_) engine_.loop().cancel(query.timer);
}

void PathQuery::ask(std::string member, std::vector<ObserverPath> paths, Done done) {
  if (has_all_reports(paths) || open_.size() == open_max) return done(std::move(paths));
  std::vector<std::uint64_t> ids(paths.size());
  for (std::uint64_t& id : ids) id = random_seed();
  send_requests(open_.insert(open_.end(), Open{.member = std::move(member),
                                               .paths = std::move(paths),
                                               .ids = std::move(ids),
                                               .done = std::move(done),
                                               .deadline = EventLoop::now() + timeout_}));
}

void PathQuery::send_requests(std::list<Open>::iterator query) {
  const Instant now = EventLoop::now();
  if (now >= query->deadline) return finish(query);
  for (std::size_t i = 0; i < query->paths.size(); ++i) {
    if (query->paths[i].report) continue;
    const std::string request =
        encode_fields(PathRequestMessage{.id = query->ids[i], .member = query->member});
    dispatcher_.send(query->paths[i].observer, as_bytes(request));
  }
  query->timer = engine_.loop().at(std::min<Instant>(now + path_request_interval, query->deadline),
                                   [this, query] { send_requests(query); });
}

void PathQuery::finish(std::list<Open>::iterator query) {
  engine_.loop().cancel(query->timer);
  Open finished = std::move(*query);
  open_.erase(query);
  finished.done(std::move(finished.paths));
}

void PathQuery::on_report(Bytes message) {
  const auto decoded = read_message<PathReportMessage>(message);
  if (!decoded) return;
  for (auto query = open_.begin(); query != open_.end(); ++query) {
    for (std::size_t i = 0; i < query->ids.size(); ++i) {
      if (query->ids[i] != decoded->id || query->paths[i].report) continue;
      query->paths[i].report = decoded->report;
      if (has_all_reports(query->paths)) finish(query);
      return;
    }
  }
}

}  // namespace starling::agent
