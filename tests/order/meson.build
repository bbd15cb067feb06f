order_test = executable('order_test',
  files(
    'archive_test.cc',
    'early_test.cc',
    'inbox_test.cc',
    'inbox_total_test.cc',
    'map_file_test.cc',
    'map_notes_test.cc',
    'map_sync_test.cc',
    'map_test.cc',
    'marks_test.cc',
    'new_life_test.cc',
    'notes_test.cc',
    'outbox_test.cc',
    'publisher_test.cc',
    'questions_test.cc',
    'sequencer_start_test.cc',
    'sequencer_test.cc',
    'token_test.cc',
    'total_order_test.cc',
  ),
  dependencies: [order, order_rules, test_support, gtest])
test('order', order_test, timeout: 300)
subdir('journals')
