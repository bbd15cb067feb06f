// A client's event subscriptions (streams), and the encoding of their records.
//
// See protocol/serf section 17. A client may respond to a streamed query until its deadline, using
// an id local to this connection. Owned by an RpcSession; control thread only. Bounds: streams_max
// streams with stream_filters_max filters each, and ShownQueries::answerable_max open queries.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/events/event.h"
#include "agent/events/filter.h"
#include "agent/members/requests.h"
#include "agent/rpc/shown_queries.h"

namespace starling::agent {

class RpcStreams {
 public:
  static constexpr std::size_t streams_max = 128;
  static constexpr std::size_t stream_filters_max = 256;  // per stream

  // Sends a record on `stream`, with the body that `append_body` appends. Returns false if the
  // record was dropped because the output is full.
  using AddRecord = std::function<bool(std::uint64_t stream,
                                       const std::function<void(std::string&)>& append_body)>;
  explicit RpcStreams(AddRecord add_record) : add_record_(std::move(add_record)) {}

  // Opens a stream. Returns Serf's error text, or an empty string on success.
  std::string_view open(std::uint64_t stream, std::vector<EventFilter> filters);
  void close(std::uint64_t stream);
  void close_all() { streams_.clear(); }
  // For `coalesce`, see EventPipeline::Sink.
  void publish(const HandlerEvent& event, bool coalesce);
  void publish(const KvChange& change);
  // Sends an ordered event to one stream only.
  void show_ordered(std::uint64_t stream, const HandlerEvent& event);
  // Whether a record was dropped from a stream that must be complete (ordered events, KV changes).
  bool has_gaps() const { return has_gaps_; }
  // Maps a query id sent on a stream to the agent's query id.
  std::optional<std::uint64_t> query(std::uint64_t shown) const;

 private:
  struct Stream {
    std::uint64_t number;
    std::vector<EventFilter> filters;
  };
  void show(const Stream& stream, const HandlerEvent& event, bool coalesce);

  const AddRecord add_record_;
  std::vector<Stream> streams_;
  ShownQueries shown_;
  bool has_gaps_ = false;
};

}  // namespace starling::agent
