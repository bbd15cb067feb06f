// The stream topics counts, members, events, queries, previews, suspicions and stats.
//
// docs/reference/http-api.md describes the events of each topic. Control thread only.
#pragma once

#include "agent/api/http/agent_pages.h"
#include "agent/api/http/event_stream.h"
#include "agent/handlers/event.h"
#include "agent/status/accusations.h"
#include "agent/status/stats_history.h"
#include "node/member/base/callback_list.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

struct TopicSources {
  MembersMirror& members;
  StatsHistory& readings;
  Accusations& accusations;
  CallbackList<const HandlerEvent&>& events;  // the events that are delivered to handlers
  const AgentPages& pages;
};
// All sources must outlive the streams.
void add_topics(EventStreams& streams, const TopicSources& sources);

}  // namespace starling::agent
