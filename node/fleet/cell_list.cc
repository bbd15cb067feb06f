#include "node/fleet/cell_list.h"

#include <ranges>

namespace starling::fleet {

namespace {

constexpr Duration recount_timeout = std::chrono::seconds(2);

}  // namespace

CellList::CellList(Topology& topology, Channels& channels, const Roster& roster, const View& view)
    : topology_(topology),
      channels_(channels),
      roster_(roster),
      view_(view),
      server_(channels, {.kind = ChannelKind::cells,
                         .calls_max = 64,
                         .available = [this] { return topology_.connected(); },
                         .handler =
                             [this](Bytes recounts, const std::shared_ptr<Reply>& reply) {
                               for (const CellInfo& cell : recounts.empty()
                                                               ? topology_.cells()
                                                               : recount(topology_.cells()))
                                 reply->send(encode_fields(cell));
                               reply->finish();
                             }}),
      start_(channels.context(), [this] { start(); }) {
  // The called bridges may all have left.
  bridges_ = topology.bridge_changes.add([this] {
    if (call_ && is_outdated()) start_.after({});
  });
}

void CellList::fetch(Done done) {
  if (waiting_.empty()) start_.after({});
  waiting_.push_back(std::move(done));
}

std::vector<CellInfo> CellList::recount(std::vector<CellInfo> cells) const {
  for (CellInfo& cell : cells) cell.summary = view_.recount(cell.name, cell.summary);
  return cells;
}

void CellList::fetch_counts(Done done) {
  fetch([this, done = std::move(done)](const Result& cells) {
    if (!cells ||
        std::ranges::none_of(*cells, [](const auto& cell) { return cell.bridges.empty(); }))
      return done(cells);
    if (topology_.options().directory || roster_.directories().empty())
      return done(recount(*cells));
    const auto all = std::make_shared<std::vector<CellInfo>>(*cells);
    // The directory may see another side of the backbone.
    const auto add = [all](Bytes response) {
      const auto theirs = read_message<CellInfo>(response);
      if (!theirs || !theirs->bridges.empty()) return;
      const auto own = std::ranges::find(*all, theirs->name, &CellInfo::name);
      if (own != all->end() && own->bridges.empty()) own->summary = theirs->summary;
    };
    const auto call = recounts_.emplace(recounts_.end());
    const auto end = [=, this](std::string_view) {
      done(*all);
      recounts_.erase(call);
    };
    call->emplace(channels_, Call::Options{.kind = ChannelKind::cells,
                                           .servers = roster_.directories(),
                                           .request = "recount",
                                           .accept_timeout = recount_timeout,
                                           .response_timeout = recount_timeout,
                                           .on_response = add,
                                           .on_end = end});
  });
}

bool CellList::is_outdated() const {
  const auto& bridges = topology_.ranked_bridges();
  if (!call_->server()) return bridges != called_;
  return std::ranges::count(std::views::values(bridges), *call_->server()) == 0;
}

void CellList::start() {
  if (waiting_.empty()) return;
  received_.clear();
  called_ = topology_.ranked_bridges();
  if (topology_.connected()) return finish(topology_.cells());
  const auto add = [this](Bytes response) {
    received_.push_back(read_message<CellInfo>(response).value_or(CellInfo{}));
  };
  const auto end = [this](std::string_view error) {
    Result result = std::exchange(received_, {});
    // A bridge that has accepted the call may have exited.
    if (!error.empty() && call_->server() && !std::exchange(repeated_, true)) return start();
    if (!error.empty()) {
      result = std::unexpected(
          member::format_text("no bridge of cell {} is connected to the backbone ({}); retry if "
                              "its bridges have just changed, or check the backbone port",
                              topology_.options().cell, error));
    } else if (std::ranges::count(*result, "", &CellInfo::name) > 0) {
      result = std::unexpected(
          "a bridge has sent an invalid list of cells; run one version on all agents");
    }
    finish(result);
  };
  call_ = std::make_unique<Call>(channels_, Call::Options{.kind = ChannelKind::cells,
                                                          .servers = topology_.bridges(),
                                                          .on_response = add,
                                                          .on_end = end});
}

void CellList::finish(const Result& result) {
  call_ = nullptr;
  repeated_ = false;
  for (const Done& done : std::exchange(waiting_, {})) done(result);
}

}  // namespace starling::fleet
