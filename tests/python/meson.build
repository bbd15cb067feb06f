# The Python package. The lint suite runs without sanitizers, whose runtime the interpreter cannot load.
foreach name : ['header', 'node', 'types']
  test('python_' + name, import('python').find_installation('python3'), suite: 'lint', timeout: 600,
    args: ['-B', files(name + '_test.py')], depends: [libstarling.get_shared_lib(), starling_program],
    env: {'PYTHONPATH': meson.project_source_root() / 'python', 'STARLING': starling_program.full_path(),
      'STARLING_LIB': libstarling.get_shared_lib().full_path()})
endforeach
